package bench

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

// lossyServer is a pion WHEP server with full ICE that acts as DTLS client. It sends a
// stamped packet every few milliseconds and drops a known share of them.
type lossyServer struct {
	*httptest.Server
	t       *testing.T
	running sync.WaitGroup
	stop    context.CancelFunc
	ctx     context.Context // ends the senders
	mu      sync.Mutex      // guards conns
	conns   []*webrtc.PeerConnection
}

const (
	// Every 20th sequence number and every 10th stamp number is skipped, so the two
	// loss figures differ.
	lostByNumber = 20
	lostByStamp  = 10
)

func startLossyServer(t *testing.T) *lossyServer {
	t.Helper()
	l := &lossyServer{t: t}
	l.ctx, l.stop = context.WithCancel(t.Context())
	l.Server = httptest.NewServer(http.HandlerFunc(l.serve))
	t.Cleanup(func() {
		l.Close()
		l.stop()
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, pc := range l.conns {
			if err := pc.GracefulClose(); err != nil {
				t.Error(err)
			}
		}
		l.running.Wait()
	})
	return l
}

func (l *lossyServer) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		w.WriteHeader(http.StatusOK)
		return
	}
	offer, err := io.ReadAll(r.Body)
	if err == nil {
		var answer string
		if answer, err = l.answer(string(offer)); err == nil {
			w.Header().Set("Location", "session")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, answer)
			return
		}
	}
	http.Error(w, err.Error(), http.StatusInternalServerError)
}

func (l *lossyServer) answer(offer string) (string, error) {
	m, s := &webrtc.MediaEngine{}, webrtc.SettingEngine{}
	s.SetIncludeLoopbackCandidate(true)
	s.SetIPFilter(func(ip net.IP) bool { return ip.IsLoopback() })
	if err := errors.Join(m.RegisterDefaultCodecs(), s.SetAnsweringDTLSRole(webrtc.DTLSRoleClient)); err != nil {
		return "", err
	}
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(m), webrtc.WithSettingEngine(s)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return "", err
	}
	l.mu.Lock()
	l.conns = append(l.conns, pc)
	l.mu.Unlock()
	track, err := webrtc.NewTrackLocalStaticRTP(videoCapability, "video", "lossy")
	if err != nil {
		return "", err
	}
	if _, err := pc.AddTrack(track); err != nil {
		return "", err
	}
	if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer}); err != nil {
		return "", err
	}
	a, err := pc.CreateAnswer(nil)
	if err != nil {
		return "", err
	}
	gathered := webrtc.GatheringCompletePromise(pc)
	if err := pc.SetLocalDescription(a); err != nil {
		return "", err
	}
	<-gathered
	var once sync.Once
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			once.Do(func() { l.running.Go(func() { l.send(track) }) })
		}
	})
	return pc.LocalDescription().SDP, nil
}

// send sends packets, starting shortly before the sequence number wraps.
func (l *lossyServer) send(track *webrtc.TrackLocalStaticRTP) {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	payload := append([]byte{0x61, 0x9a}, make([]byte, stampLen)...)
	number := uint64(0)
	for n := 65_000; ; n++ {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		if n%lostByNumber == 0 {
			continue
		}
		number++
		if number%lostByStamp == 0 {
			number++
		}
		stamp{number, time.Now().Add(-40 * time.Millisecond).UnixNano()}.put(payload[2:])
		h := rtp.Header{Version: 2, SequenceNumber: uint16(n), Timestamp: uint32(n) * 90}
		if err := track.WriteRTP(&rtp.Packet{Header: h, Payload: payload}); err != nil && !errors.Is(err, io.ErrClosedPipe) {
			l.t.Error(err)
			return
		}
	}
}

// TestJoinFailures checks that failed joins are counted by reason.
func TestJoinFailures(t *testing.T) {
	answers := make(chan string, 6)
	for _, a := range []string{"", "", goodAnswer, "nonsense", "503", "503 later"} {
		answers <- a
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			return
		}
		switch a := <-answers; a {
		case "":
			http.Error(w, "no\nsuch thing", http.StatusNotFound)
		case "503", "503 later":
			if strings.HasSuffix(a, "later") {
				w.Header().Set("Retry-After", "3")
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			w.Header().Set("Location", "/s")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, a)
		}
	}))
	defer server.Close()
	c := DefaultConfig()
	c.WHEP, c.Viewers, c.Duration, c.Settle, c.JoinTimeout = server.URL, []int{6}, time.Millisecond, 0, 300*time.Millisecond
	report, err := Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	if s.Viewers.Refused != 2 || s.Join.RetryAfter != 1 || s.Join.Refusal == nil || s.Viewers.Failed != 4 || s.Viewers.Connected != 0 {
		t.Errorf("got %+v and %+v", s.Viewers, s.Join)
	}
	want := []Failure{
		{"POST: 404 Not Found no such thing", 2},
		{"ICE: no response within 300ms", 1},
		{"the answer has no media section", 1},
	}
	for i, f := range s.Join.Failures {
		if i >= len(want) || f != want[i] {
			t.Errorf("reason %d: got %+v, want %+v", i, f, want)
		}
	}
	if len(s.Join.Failures) != len(want) || report.Served() {
		t.Errorf("got %+v", s.Join.Failures)
	}
	var text strings.Builder
	if err := report.WriteText(&text); err != nil || !strings.Contains(text.String(), "2 were refused, 1 of them with Retry-After") ||
		!strings.Contains(text.String(), "2 could not join: POST: 404 Not Found no such thing") {
		t.Errorf("got %v and\n%s", err, text.String())
	}
}

// TestInterruptedJoin checks that a session created while the run is being cancelled is
// deleted.
func TestInterruptedJoin(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	const viewers = 3
	posted, ended := make(chan struct{}, viewers), make(chan string, viewers)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			ended <- r.URL.Path
			return
		}
		posted <- struct{}{}
		<-ctx.Done() // all viewers have posted
		w.Header().Set("Location", "/session")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, goodAnswer)
	}))
	defer server.Close()
	go func() { // ends before Run can return
		for range viewers {
			<-posted
		}
		stop()
	}()
	c := DefaultConfig()
	c.WHEP, c.Viewers = server.URL, []int{viewers}
	report, err := Run(ctx, c)
	if err != nil || !report.Interrupted || len(report.Steps) != 0 {
		t.Errorf("got %+v, %v", report, err)
	}
	if len(ended) != viewers {
		t.Errorf("%d sessions of %d were ended", len(ended), viewers)
	}
}
