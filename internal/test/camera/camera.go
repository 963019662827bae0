// Package camera has RTSP cameras for tests: GStreamer, Camera, which follows the standards, and
// Device, which has the quirks of real ones. The last two also work in sim.Run.
//
// A Camera sends 25 frames/s of H264 at 160x96, with valid headers and undecodable data. Every fifth
// frame is a keyframe, and the parameter sets are only in the SDP.
package camera

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/auth"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
	"github.com/pion/rtp"
)

// FrameInterval is the time between two frames.
const FrameInterval = 40 * time.Millisecond

// Config configures a Camera.
type Config struct {
	User, Password string // required by Digest authentication, unless User is empty
	Basic          bool   // Basic authentication instead
	RefusedPath    string // a path that gets the response to a wrong password
	Audio          bool   // also send PCMU
	SecondAudio    bool   // and that once more, as another track
	// FirstKeyframe is the time from Start before which there are only other frames.
	FirstKeyframe time.Duration
	// Burst, if set, makes the stream wait for its first client, and begin with that much at once.
	Burst time.Duration
}

// Camera serves one stream at every path.
type Camera struct {
	// URL is the address of the stream, without credentials.
	URL string
	// Close closes the listener and the connections. It is also called when the test ends.
	Close func()

	cfg            Config
	stream         *gortsplib.ServerStream
	ready          chan struct{} // closed once stream is initialized
	played         atomic.Bool
	open, accepted atomic.Int64
	teardowns      atomic.Int64
	stalled        atomic.Bool
}

// Start serves a camera on l.
func Start(t testing.TB, l net.Listener, cfg Config) *Camera {
	t.Helper()
	c := &Camera{URL: "rtsp://" + l.Addr().String() + "/stream", cfg: cfg, ready: make(chan struct{})}
	server := &gortsplib.Server{
		Handler: handler{c}, RTSPAddress: l.Addr().String(), AuthMethods: []auth.Method{auth.MethodDigestMD5},
		Listen: func(string, string) (net.Listener, error) { return l, nil },
	}
	if cfg.Burst > 0 {
		server.WriteQueueSize = 1024
	}
	if cfg.Basic {
		server.AuthMethods[0] = auth.MethodBasic
	}
	medias := []*description.Media{{Type: description.MediaTypeVideo, Formats: []format.Format{&format.H264{
		PayloadTyp: 96, PacketizationMode: 1, SPS: []byte{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}, PPS: []byte{0x68, 0xce, 0x3c, 0x80},
	}}}}
	if cfg.Audio {
		pcmu := &format.G711{MULaw: true, SampleRate: 8000, ChannelCount: 1}
		medias = append(medias, &description.Media{Type: description.MediaTypeAudio, Formats: []format.Format{pcmu}})
	}
	if cfg.SecondAudio {
		medias = append(medias, new(*medias[1]))
	}
	c.stream = &gortsplib.ServerStream{Server: server, Desc: &description.Session{Medias: medias}}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	if err := c.stream.Initialize(); err != nil {
		t.Fatal(err)
	}
	close(c.ready)
	stop := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() { c.send(medias, stop) })
	c.Close = sync.OnceFunc(func() {
		close(stop)
		sender.Wait()
		server.Close()
		c.stream.Close()
	})
	t.Cleanup(c.Close)
	return c
}

// Connections returns the number of open connections.
func (c *Camera) Connections() int { return int(c.open.Load()) }

// Accepted returns the number of connections so far.
func (c *Camera) Accepted() int { return int(c.accepted.Load()) }

// Teardowns returns the number of TEARDOWN requests so far.
func (c *Camera) Teardowns() int { return int(c.teardowns.Load()) }

// Stall stops or resumes the media. The connections stay open.
func (c *Camera) Stall(stalled bool) { c.stalled.Store(stalled) }

func (c *Camera) send(medias []*description.Media, stop <-chan struct{}) {
	for playing := c.cfg.Burst == 0; !playing; {
		playing = c.played.Load() // the stream takes the client only after the response to PLAY
		select {
		case <-stop:
			return
		case <-time.After(FrameInterval):
		}
	}
	start := time.Now().Add(-c.cfg.Burst)
	for n := uint32(0); ; n++ {
		at := start.Add(time.Duration(n) * FrameInterval)
		select {
		case <-stop:
			return
		case <-time.After(time.Until(at)):
		}
		if c.stalled.Load() {
			continue
		}
		slice := []byte{0x41, 0x9a}
		if n%5 == 0 && at.Sub(start) >= c.cfg.FirstKeyframe {
			slice = []byte{0x65, 0x88}
		}
		filler := bytes.Repeat([]byte{0x80 | byte(n)}, 320)
		payloads := [][]byte{append(slice, filler...), filler, filler}
		for i, m := range medias {
			ticks := uint32(m.Formats[0].ClockRate() / int(time.Second/FrameInterval))
			// The timestamps wrap after two seconds.
			h := rtp.Header{Version: 2, Marker: i == 0, PayloadType: m.Formats[0].PayloadType(), SequenceNumber: uint16(n), Timestamp: (n - 50) * ticks}
			_ = c.stream.WritePacketRTPWithNTP(m, &rtp.Packet{Header: h, Payload: payloads[i]}, at)
		}
	}
}

// handler implements the callbacks of gortsplib.Server.
type handler struct{ *Camera }

func (h handler) OnConnOpen(*gortsplib.ServerHandlerOnConnOpenCtx) {
	<-h.ready
	h.accepted.Add(1)
	h.open.Add(1)
}

func (h handler) OnConnClose(*gortsplib.ServerHandlerOnConnCloseCtx) { h.open.Add(-1) }

func (h handler) OnRequest(_ *gortsplib.ServerConn, req *base.Request) {
	if req.Method == base.Teardown {
		h.teardowns.Add(1)
	}
}

func (handler) OnStreamWriteError(*gortsplib.ServerHandlerOnStreamWriteErrorCtx) {}

func (h handler) OnDescribe(ctx *gortsplib.ServerHandlerOnDescribeCtx) (*base.Response, *gortsplib.ServerStream, error) {
	return h.authorize(ctx.Conn, ctx.Request)
}

func (h handler) OnSetup(ctx *gortsplib.ServerHandlerOnSetupCtx) (*base.Response, *gortsplib.ServerStream, error) {
	return h.authorize(ctx.Conn, ctx.Request)
}

func (h handler) OnPlay(*gortsplib.ServerHandlerOnPlayCtx) (*base.Response, error) {
	h.played.Store(true)
	return &base.Response{StatusCode: base.StatusOK}, nil
}

func (h handler) authorize(c *gortsplib.ServerConn, req *base.Request) (*base.Response, *gortsplib.ServerStream, error) {
	if h.cfg.User != "" && (!c.VerifyCredentials(req, h.cfg.User, h.cfg.Password) || h.cfg.RefusedPath != "" && req.URL.Path == h.cfg.RefusedPath) {
		return &base.Response{StatusCode: base.StatusUnauthorized}, nil, liberrors.ErrServerAuth{}
	}
	return &base.Response{StatusCode: base.StatusOK}, h.stream, nil
}
