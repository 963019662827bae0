package session_test

import (
	"encoding/binary"
	"hash/crc32"
	"net"
	"strings"
	"testing"

	"github.com/pion/sctp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// dataPeer is a publisher or viewer that has connected with data channels.
type dataPeer struct {
	pc    *webrtc.PeerConnection
	ended func(diagnosis.Cause)
}

// dataRoles open a session whose client has called prepare before its offer.
var dataRoles = map[string]func(*testing.T, *session.Table, func(*webrtc.PeerConnection)) dataPeer{
	"publisher": func(t *testing.T, table *session.Table, prepare func(*webrtc.PeerConnection)) dataPeer {
		p := newTestPublisher(t, publisherOptions{})
		prepare(p.pc)
		p.open(table, publisherOptions{})
		p.awaitConnected()
		return dataPeer{p.pc, p.ended}
	},
	"viewer": func(t *testing.T, table *session.Table, prepare func(*webrtc.PeerConnection)) dataPeer {
		w := view(t, table, viewerOptions{prepare: prepare})
		w.awaitConnected()
		return dataPeer{w.pc, w.ended}
	},
}

func negotiatedChannel(t *testing.T, pc *webrtc.PeerConnection, id uint16) clientChannel {
	t.Helper()
	d, err := pc.CreateDataChannel("", &webrtc.DataChannelInit{Negotiated: new(true), ID: &id})
	if err != nil {
		t.Fatal(err)
	}
	return clientChannel{DataChannel: d, t: t}
}

// Messages that nothing reads end the association.
func TestUnreadChannelEndsTheAssociation(t *testing.T) {
	t.Parallel()
	for role, connect := range dataRoles {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			table := newTable(t, nil)
			table.SetDataHandler(&echoHandler{})
			var served clientChannel
			peer := connect(t, table, func(pc *webrtc.PeerConnection) { served = createChannel(t, pc) })
			served.exchange("hello", "hello")
			// The node resets such a channel, and pion then stops sending on it, sometimes before
			// it has queued enough. Several channels stand in for a client that ignores resets.
			var unread [10]clientChannel
			for i := range unread {
				unread[i] = negotiatedChannel(t, peer.pc, uint16(100+i))
				unread[i].await(webrtc.DataChannelStateOpen)
			}
			for _, channel := range unread {
				for range 2000 {
					_ = channel.SendText("x") // fails once the channel has closed
				}
			}
			served.await(webrtc.DataChannelStateClosed)
		})
	}
}

func TestTooManyNegotiatedChannels(t *testing.T) {
	t.Parallel()
	for role, connect := range dataRoles {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			table := newTable(t, nil)
			table.SetDataHandler(&echoHandler{})
			var served clientChannel
			peer := connect(t, table, func(pc *webrtc.PeerConnection) { served = createChannel(t, pc) })
			served.exchange("hello", "hello")
			for id := range uint16(16) {
				_ = negotiatedChannel(t, peer.pc, 100+id).SendText("x") // the session ends only after the last
			}
			peer.ended(diagnosis.CauseTooMany)
		})
	}
}

// A publisher whose answer has no data channels sends application data all the same. The
// node discards it, and so still reads the close_notify that follows.
func TestDataOfPublisherWithoutChannelsIsDiscarded(t *testing.T) {
	t.Parallel()
	table, closed := newTable(t, nil), make(chan diagnosis.Cause, 1)
	offer := parseOffer(t, strings.Replace(string(rawOfferText(t)), "recvonly", "sendonly", 1))
	s, err := table.OpenPublisher(offer, session.PublisherSetup{
		Connected: func() error { return nil }, Track: func(*transport.IncomingTrack) {}, Closed: func(c diagnosis.Cause) { closed <- c },
	})
	if err != nil {
		t.Fatal(err)
	}
	r := newRaw(t, table, s)
	r.closed = closed
	r.check(checkOption{nominate: true})
	if err := r.handshake(r.cert); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		if _, err := r.dtls.Write(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.dtls.Close(); err != nil {
		t.Fatal(err)
	}
	r.ended(diagnosis.CausePeerClosed)
}

// fragmentingConn turns every message that it sends into a middle fragment of one message.
type fragmentingConn struct{ net.Conn }

func (c fragmentingConn) Write(packet []byte) (int, error) {
	const data, interleavedData = 0, 64
	for chunk := packet[12:]; len(chunk) > 0; chunk = chunk[(binary.BigEndian.Uint16(chunk[2:])+3)&^3:] {
		switch chunk[0] {
		case data:
			chunk[1] = 0        // neither the beginning nor the end
			clear(chunk[10:12]) // stream sequence number
		case interleavedData:
			chunk[1] = 0
			clear(chunk[12:16])            // message identifier
			copy(chunk[16:20], chunk[4:8]) // the TSN as the fragment's number
		}
	}
	clear(packet[8:12])
	binary.LittleEndian.PutUint32(packet[8:], crc32.Checksum(packet, crc32.MakeTable(crc32.Castagnoli)))
	return c.Conn.Write(packet)
}

func TestEndlessMessageEndsTheAssociation(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetDataHandler(&echoHandler{})
	offer := strings.Replace(string(rawOfferText(t)), "BUNDLE 0", "BUNDLE 0 1", 1) +
		"m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=mid:1\r\na=sctp-port:5000\r\n"
	r := openRawWith(t, table, []byte(offer))
	r.join()
	association, err := sctp.ClientWithOptions(sctp.WithNetConn(fragmentingConn{r.dtls}))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := association.OpenStream(1, sctp.PayloadTypeWebRTCString)
	if err != nil {
		t.Fatal(err)
	}
	for range 2000 {
		_, _ = stream.Write([]byte("x")) // fails once the association has ended
	}
	testwait.Eventually(t, "the association ends", func() bool {
		_, err := association.OpenStream(1, sctp.PayloadTypeWebRTCString)
		return err != nil
	})
	_ = association.Close() // it has ended already
	r.ended(diagnosis.CausePeerClosed)
}
