package gatewaytest

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whip"
)

// Source numbers with a special meaning.
const (
	// NumberedSource and higher sources have VP8 picture IDs, as simulcast layers do.
	NumberedSource = 100
	// OddSource and higher sources use the payload sizes in StampedSizes.
	OddSource = 200
	// audioSource is added to the video's source number to get the audio's.
	audioSource = 1000
)

// StampedSizes are the payload sizes of an OddSource. They include one byte, sizes
// around the IPv6 minimum MTU of 1280, GStreamer's 1388, and sizes that exceed an
// Ethernet frame.
var StampedSizes = []int{
	60, 1, 2, 15, 40, 100, 101, 250, 250, 250, 251, 500, 900, 1100, 1187, 1188, 1188, 1200, 1200, 1204, 1216, 1217, 1232, 1233,
	1388, 1388, 1388, 1440, 1459, 1460, 1472, 1500, 1, 1200, 1700, 1800,
}

// keyframeInterval is the number of packets between keyframes. Each packet is a whole
// frame.
const keyframeInterval = 36

// stamp identifies a published packet. It is embedded in the payload.
type stamp struct {
	source, number int
	valid          bool // the payload was long enough to hold it
}

type stampedCodec uint8

const (
	stampedOpus stampedCodec = iota
	stampedVP8
	stampedH264
)

// headLength returns the size of the codec header before the filler, which ends in the
// stamp.
func (c stampedCodec) headLength() int { return [...]int{0, 14, 19}[c] }

// codecOfType returns the codec for a payload type of a SealedViewer.
func codecOfType(pt uint8) stampedCodec {
	switch pt {
	case sealedVP8:
		return stampedVP8
	case sealedH264:
		return stampedH264
	default:
		return stampedOpus
	}
}

func readStamp(p *rtp.Packet) stamp {
	if len(p.Payload) < codecOfType(p.PayloadType).headLength()+frameNumberLen {
		return stamp{}
	}
	n := FrameNumber(p.Payload)
	return stamp{n >> 18, n & (1<<18 - 1), true}
}

func stampedSize(source, n int) int {
	if source%audioSource >= OddSource {
		return StampedSizes[n%len(StampedSizes)]
	}
	return 30 + n*7%90
}

// stampedPayload returns the payload of packet n of a source.
func stampedPayload(c stampedCodec, source, n int) []byte {
	size := stampedSize(source, n)
	head := make([]byte, c.headLength())
	key := n%keyframeInterval == 0
	switch c {
	case stampedOpus:
	case stampedVP8:
		frame := head[1:]
		head[0] = 0x10 // a partition begins (RFC 7741 section 4.2)
		if source >= NumberedSource {
			copy(head, []byte{0x90, 0x80})
			binary.BigEndian.PutUint16(head[2:], 1<<15|uint16(n))
			frame = head[4:]
		}
		copy(frame, []byte{0x31, 0xa5, 0xa5})
		if key {
			frame[0] = 0x30
			copy(frame[3:], []byte{0x9d, 0x01, 0x2a})
			binary.LittleEndian.PutUint16(frame[6:], uint16(1280>>(source%10)))
			binary.LittleEndian.PutUint16(frame[8:], uint16(720>>(source%10)))
		}
	case stampedH264:
		copy(head, []byte{0x41, 0x88})
		if key { // STAP-A of parameter sets and an IDR slice (RFC 6184 section 5.7.1)
			copy(head, []byte{24, 0, 6, 0x67, 0x42, 0xe0, 0x1f, 0x95, 0xa0, 0, 4, 0x68, 0xce, 0x3c, 0x80, 0, 0, 0x65, 0x88})
			binary.BigEndian.PutUint16(head[15:], uint16(size-17))
		}
	}
	number := source<<18 | n
	if size < len(head)+frameNumberLen {
		return append(head, filler(number, frameNumberLen)...)[:size]
	}
	return append(head, filler(number, size-len(head))...)
}

// unnumbered returns a payload with its VP8 picture ID zeroed, because the gateway may
// rewrite it.
func unnumbered(pt uint8, payload []byte) []byte {
	if codecOfType(pt) != stampedVP8 || len(payload) < 4 || payload[0]&0x80 == 0 {
		return payload
	}
	return append([]byte{payload[0], payload[1], 0, 0}, payload[4:]...)
}

// StampedPublisher sends one packet per call of Write and layer, each with a stamp that
// identifies it.
type StampedPublisher struct {
	Session *whip.ClientSession

	t      testing.TB
	conn   *publisherConn
	began  time.Time
	tracks []*stampedTrack // audio, then the layers of the video
	ids    map[string]uint8
}

// stampedTrack is one outgoing stream.
type stampedTrack struct {
	*webrtc.TrackLocalStaticRTP
	source, number int
	codec          stampedCodec
	next           uint16
	clock, last    uint32
}

// PublishStamped publishes audio and video and returns once it is connected. codec is
// "H264" or "VP8", with one layer per RID. source is the source number of the first
// layer, and sequence numbers begin at first.
func PublishStamped(t testing.TB, n *Node, room, codec string, source int, first uint16, rids ...string) *StampedPublisher {
	t.Helper()
	var opus, chosen Codec
	for _, c := range Codecs() {
		switch c.Name {
		case "opus":
			opus = c
		case codec:
			chosen = c
		}
	}
	api := newAPI(t, []Codec{opus, chosen}, nil)
	if source >= OddSource {
		// pion's retransmission buffer holds at most 1460 bytes per packet.
		api = newAPIWith(t, []Codec{opus, chosen}, nil, func(_ *webrtc.MediaEngine, r *interceptor.Registry) error {
			return webrtc.ConfigureRTCPReports(r)
		})
	}
	conn := newPublisherConnWith(t, Way{}, api)
	p := &StampedPublisher{t: t, conn: conn, began: time.Now()}
	t.Cleanup(p.Close)
	var video *webrtc.RTPSender
	add := func(c Codec, kind stampedCodec, source int, rid string) {
		var options []func(*webrtc.TrackLocalStaticRTP)
		if rid != "" {
			options = append(options, webrtc.WithRTPStreamID(rid))
		}
		track, err := webrtc.NewTrackLocalStaticRTP(c.Parameters.RTPCodecCapability, c.Kind.String(), "stamped", options...)
		if err != nil {
			t.Fatal(err)
		}
		p.tracks = append(p.tracks, &stampedTrack{TrackLocalStaticRTP: track, source: source, codec: kind, next: first, clock: c.Parameters.ClockRate})
		if video != nil && rid != "" {
			err = video.AddEncoding(track)
		} else {
			var sender *webrtc.RTPSender
			if sender, err = conn.pc.AddTrack(track); err == nil && kind != stampedOpus {
				video = sender
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	add(opus, stampedOpus, source+audioSource, "")
	kind := stampedVP8
	if codec == "H264" {
		kind = stampedH264
	}
	if len(rids) == 0 {
		rids = []string{""}
	}
	for i, rid := range rids {
		add(chosen, kind, source+i, rid)
	}
	p.Session = conn.publish(t, n.LocalURL()+"/whip/"+room)
	for _, sender := range conn.pc.GetSenders() {
		conn.running.Go(func() { drain(sender.Read) })
	}
	p.ids = extensionIDs(video)
	select {
	case <-conn.connected:
	case <-time.After(20 * time.Second):
		t.Fatal("the publisher does not connect")
	}
	return p
}

// Write sends the next packet of every video layer, and an audio packet on every fourth
// call. It returns the number of the video packet.
func (p *StampedPublisher) Write() (number int) {
	p.t.Helper()
	if p.tracks[1].number%4 == 0 {
		p.write(p.tracks[0])
	}
	for _, track := range p.tracks[1:] {
		number = track.number
		p.write(track)
	}
	return number
}

func (p *StampedPublisher) write(track *stampedTrack) {
	p.t.Helper()
	now := uint32(time.Since(p.began).Seconds() * float64(track.clock))
	track.last = max(now, track.last+1)
	packet := &rtp.Packet{
		Version: 2, Marker: true, SequenceNumber: track.next, Timestamp: track.last,
		Payload: stampedPayload(track.codec, track.source, track.number),
	}
	var err error
	if rid := track.RID(); rid != "" && track.number < 200 {
		err = errors.Join(packet.SetExtension(p.ids[uriMID], []byte("1")), packet.SetExtension(p.ids[uriRID], []byte(rid)))
	}
	track.next++
	track.number++
	if err = errors.Join(err, track.WriteRTP(packet)); err != nil && !errors.Is(err, io.ErrClosedPipe) {
		p.t.Fatalf("publish: %v", err)
	}
}

// Jump skips the given count of sequence numbers, as if that many packets had been
// lost. The stamps continue without a gap.
func (p *StampedPublisher) Jump(by uint16) {
	for _, track := range p.tracks {
		track.next += by
	}
}

// Close ends the session.
func (p *StampedPublisher) Close() {
	if p.Session != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(p.t.Context()), 5*time.Second)
		defer cancel()
		_ = p.Session.Close(ctx) // the node may be gone already
		p.Session = nil
	}
	if err := p.conn.pc.Close(); err != nil && !strings.Contains(err.Error(), "closed") {
		p.t.Errorf("close: %v", err)
	}
	p.conn.running.Wait()
}
