package session_test

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// echoHandler returns every message of a data channel to its sender.
type echoHandler struct{ asked, open atomic.Int64 }

func (h *echoHandler) AcceptsData(session.DataPeer) bool { h.asked.Add(1); return true }

func (h *echoHandler) ServeData(_ session.DataPeer, c session.DataChannel) {
	h.open.Add(1)
	defer h.open.Add(-1)
	for {
		message, _, err := c.Read()
		if errors.Is(err, session.ErrMessageTooLarge) {
			_ = c.Write([]byte("too large")) // the test notices if it is lost
		}
		if err != nil || c.Write(message) != nil {
			return
		}
	}
}

// clientChannel is the client's side of a data channel.
type clientChannel struct {
	*webrtc.DataChannel
	t        *testing.T
	messages chan string
}

func createChannel(t *testing.T, pc *webrtc.PeerConnection) clientChannel {
	t.Helper()
	d, err := pc.CreateDataChannel("any", nil)
	if err != nil {
		t.Fatal(err)
	}
	c := clientChannel{d, t, make(chan string, 8)}
	d.OnMessage(func(m webrtc.DataChannelMessage) { c.messages <- string(m.Data) })
	return c
}

func (c clientChannel) await(state webrtc.DataChannelState) {
	c.t.Helper()
	testwait.Eventually(c.t, "the channel is "+state.String(), func() bool { return c.ReadyState() == state })
}

func (c clientChannel) exchange(text, want string) {
	c.t.Helper()
	c.await(webrtc.DataChannelStateOpen)
	if err := c.SendText(text); err != nil {
		c.t.Fatal(err)
	}
	select {
	case got := <-c.messages:
		if got != want {
			c.t.Fatalf("got %.20q (%d bytes), want %.20q", got, len(got), want)
		}
	case <-time.After(waitTimeout):
		c.t.Fatalf("no reply to %.20q", text)
	}
}

func viewWithChannel(t *testing.T, o viewerOptions) (*testViewer, clientChannel, *echoHandler) {
	t.Helper()
	table, handler := newTable(t, nil), &echoHandler{}
	table.SetDataHandler(handler)
	var c clientChannel
	o.prepare = func(pc *webrtc.PeerConnection) { c = createChannel(t, pc) }
	w := view(t, table, o)
	c.exchange("hello", "hello")
	return w, c, handler
}

func TestViewerDataChannel(t *testing.T) {
	for name, o := range map[string]viewerOptions{"DTLS server": {}, "DTLS client": {offer: passive}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, c, handler := viewWithChannel(t, o)
			w.awaitMedia(w.awaitConnected(), "media")
			large := strings.Repeat("x", 64<<10)
			c.exchange(large, large)
			w.session.Close(diagnosis.CauseKicked)
			w.ended(diagnosis.CauseKicked)
			w.transport(webrtc.DTLSTransportStateClosed) // close_notify has a record number that is not a replay
			if open := handler.open.Load(); open != 0 {
				t.Errorf("%d handlers outlived the session", open)
			}
		})
	}
}

// The client's ICE transport stays open. PeerConnection.Close would stop it while pion's
// SCTP write loop is still about to send close_notify, and that is then sometimes lost.
func TestViewerWithDataChannelCloses(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*webrtc.SCTPTransport) error{
		"close_notify":           func(s *webrtc.SCTPTransport) error { return s.Transport().Stop() },
		"ABORT and close_notify": (*webrtc.SCTPTransport).Stop,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, _, _ := viewWithChannel(t, viewerOptions{})
			if err := stop(w.pc.SCTP()); err != nil {
				t.Fatal(err)
			}
			w.ended(diagnosis.CausePeerClosed)
		})
	}
}

func TestDataChannelsSurviveICERestart(t *testing.T) {
	t.Parallel()
	w, c, _ := viewWithChannel(t, viewerOptions{})
	w.restart()
	c.exchange("viewer", "viewer")

	table := newTable(t, nil)
	table.SetDataHandler(&echoHandler{})
	p := newTestPublisher(t, publisherOptions{})
	c = createChannel(t, p.pc)
	p.open(table, publisherOptions{})
	in := p.awaitConnected().track("video")
	c.exchange("before", "before")
	p.restart()
	p.awaitResumed(in)
	c.exchange("after", "after")
}

// A viewer offers data channels and never starts SCTP.
func TestViewerWithoutSCTP(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetDataHandler(&echoHandler{})
	offer := strings.Replace(string(rawOfferText(t)), "BUNDLE 0", "BUNDLE 0 1", 1) +
		"m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=mid:1\r\na=sctp-port:5000\r\n"
	join := func() *rawViewer {
		r, src := openRawWith(t, table, []byte(offer)), &source{}
		v := r.join()
		bindRaw(t, v, src)
		r.awaitMedia(v, src)
		if _, err := r.dtls.Read(make([]byte, 2048)); err != nil {
			t.Fatalf("got %v, want the gateway's INIT", err)
		}
		return r
	}
	r := join()
	if err := r.dtls.Close(); err != nil {
		t.Fatal(err)
	}
	r.ended(diagnosis.CausePeerClosed)

	r = join()
	r.session.Close(diagnosis.CauseKicked)
	r.ended(diagnosis.CauseKicked)
	var err error
	for _ = r.dtls.SetReadDeadline(time.Now().Add(waitTimeout)); err == nil; { // INIT may have been repeated
		_, err = r.dtls.Read(make([]byte, 2048))
	}
	if !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want close_notify", err)
	}
}

func TestDataChannelLimits(t *testing.T) {
	t.Parallel()
	w, first, handler := viewWithChannel(t, viewerOptions{
		answer: func(sdp string) string {
			return strings.Replace(sdp, "max-message-size:65536", "max-message-size:100000", 1)
		},
	})
	for range 3 {
		createChannel(t, w.pc).exchange("hello", "hello")
	}
	createChannel(t, w.pc).await(webrtc.DataChannelStateClosed)
	first.exchange(strings.Repeat("x", 64<<10+1), "too large")
	first.await(webrtc.DataChannelStateClosed)
	testwait.Eventually(t, "three open channels", func() bool { return handler.open.Load() == 3 })
	w.awaitMedia(w.awaitConnected(), "media")
	for range 12 {
		createChannel(t, w.pc)
	}
	w.ended(diagnosis.CauseTooMany)
}

// A viewer whose offer has no section for data channels is not affected by the handler.
// TestCostOfViewer checks its memory.
func TestViewerWithoutDataChannel(t *testing.T) {
	table, handler := newTable(t, nil), &echoHandler{}
	table.SetDataHandler(handler)
	goroutines := runtime.NumGoroutine()
	r := openRaw(t, table)
	r.join()
	r.stop()
	testwait.Eventually(t, "no additional goroutines", func() bool { return runtime.NumGoroutine() <= goroutines })
	if handler.asked.Load() != 0 {
		t.Error("the handler was asked about the viewer")
	}
}

// BenchmarkOpenViewer measures a session without data channels on a node that offers them,
// and on one that does not.
func BenchmarkOpenViewer(b *testing.B) {
	for name, handler := range map[string]session.DataHandler{"no handler": nil, "handler": &echoHandler{}} {
		b.Run(name, func(b *testing.B) {
			table, offer := newTable(b, nil), parseOffer(b, string(rawOfferText(b)))
			if handler != nil {
				table.SetDataHandler(handler)
			}
			b.ReportAllocs()
			for b.Loop() {
				s, err := table.OpenViewer(offer, session.ViewerSetup{Closed: func(diagnosis.Cause) {}})
				if err != nil {
					b.Fatal(err)
				}
				s.Close(diagnosis.CauseDeleted)
				<-s.Done()
			}
		})
	}
}
