package camera

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// Indexes of a Device's tracks.
const video, audio = 0, 1

// Track is what a Device sends of one kind.
type Track struct {
	RTPMap   string // such as H264/90000; "" for no audio
	Fmtp     string
	Interval time.Duration
	// Frame returns frame n: video with start codes and parameter sets, or the payload of audio.
	Frame func(n int) []byte
}

// Device is a camera with quirks. Each client gets the tracks from their first frames.
type Device struct {
	Video, Audio Track
	Quirks       []Quirk
	Env          *env.Env
}

func (d Device) has(q Quirk) bool { return slices.Contains(d.Quirks, q) }

// Start serves the device on loopback until the test ends, and returns its URL.
func (d Device) Start(t testing.TB) string {
	t.Helper()
	l, err := d.Env.ListenTCP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sender := netip.MustParseAddrPort("127.0.0.1:0")
	if d.has(OtherSender) {
		sender = netip.MustParseAddrPort("127.0.0.2:0")
	}
	socket, err := d.Env.ListenUDP("udp", sender)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		serving.Wait()
		_ = socket.Close()
	})
	serving.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			serving.Go(func() { (&connection{Device: d, conn: c, socket: socket}).serve(t.Context()) })
		}
	})
	return "rtsp://" + l.Addr().String() + "/stream"
}

func (d Device) description() string {
	text := "v=0\no=- 1 1 IN IP4 127.0.0.1\ns=Device\nt=0 0\nm=video 0 RTP/AVP 96\n"
	if d.has(GarbageInSDP) {
		text = "v=0\no=-\nt=0\nfirmware 2\nm=video -77 RTP/AVP 96\nc=IN IP4 \xff%\nb=AS:\n"
	}
	switch {
	case d.has(NoRTPMap):
	case d.has(WrongCodec):
		text += "a=rtpmap:96 " + strings.NewReplacer("H264", "H265", "H265", "H264").Replace(d.Video.RTPMap) + "\n"
	default:
		text += "a=rtpmap:96 " + d.Video.RTPMap + "\n"
	}
	text += "a=control:video\n"
	if d.Audio.RTPMap != "" {
		text += fmt.Sprintf("m=audio 0 RTP/AVP 97\na=rtpmap:97 %s\na=fmtp:97 %s\na=control:audio\n", d.Audio.RTPMap, d.Audio.Fmtp)
	}
	if d.has(GarbageInSDP) {
		text += "\x00"
	}
	return strings.ReplaceAll(text, "\n", "\r\n")
}

// connection serves one client of a Device.
type connection struct {
	Device
	conn    net.Conn
	socket  udp.Socket
	overUDP bool
	targets [2]*[2]int // for each track, the channels or ports of RTP and RTCP; nil before SETUP
}

func (c *connection) serve(ctx context.Context) {
	var streaming sync.WaitGroup
	defer streaming.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = c.conn.Close() })
	messages := conn.NewConn(bufio.NewReader(c.conn), c.conn)
	for req, err := messages.ReadRequest(); err == nil; req, err = messages.ReadRequest() {
		res := &base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": req.Header["CSeq"], "Session": {"1"}}}
		switch req.Method {
		case base.Describe:
			res.Body = []byte(c.description())
		case base.Setup:
			c.setUp(req, res)
		default:
		}
		if messages.WriteResponse(res) == nil && req.Method == base.Play && (c.overUDP || !c.has(SilentTCP)) {
			streaming.Go(func() { (&stream{connection: c}).run(ctx) })
		}
	}
}

func (c *connection) setUp(req *base.Request, res *base.Response) {
	track := video
	if strings.HasSuffix(req.URL.Path, "audio") {
		track = audio
	}
	var offer headers.Transport
	err := offer.Unmarshal(req.Header["Transport"])
	c.overUDP = offer.Protocol == headers.TransportProtocolUDP
	switch {
	case err != nil, c.has(UDPOnly) != c.overUDP && !c.has(SilentTCP):
		res.StatusCode = base.StatusUnsupportedTransport
		return
	case track == audio && c.has(AudioRefused):
		res.StatusCode = base.StatusNotFound
		return
	case c.overUDP:
		c.targets[track] = offer.ClientPorts
	case c.has(OtherChannels):
		offer.InterleavedIDs = &[2]int{10 - 4*track, 11 - 4*track}
		fallthrough
	default:
		c.targets[track] = offer.InterleavedIDs
	}
	answer := offer.Marshal()[0]
	if c.has(OddTransport) {
		answer = strings.ToLower(strings.Replace(answer, "/TCP", "", 1)) + ";server_port=;mode=live;ssrc=x"
	}
	res.Header["Transport"] = base.HeaderValue{answer}
}

// write sends a packet to a channel or port. A client that has left is noticed by serve.
func (c *connection) write(target int, packet []byte) {
	if c.overUDP {
		_, _ = c.socket.WriteToUDPAddrPort(packet, netip.AddrPortFrom(netip.MustParseAddrPort(c.conn.RemoteAddr().String()).Addr(), uint16(target)))
		return
	}
	_, _ = c.conn.Write(append([]byte{'$', byte(target), byte(len(packet) >> 8), byte(len(packet))}, packet...))
}
