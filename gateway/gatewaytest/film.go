package gatewaytest

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/whip"
)

// Film is decodable video and audio that a FilmPublisher sends in a loop.
type Film struct {
	Video []byte   // H264 in Annex B, as for LoopH264
	Audio [][]byte // Opus in frames of 20 ms
}

// FilmPublisher is a pion publisher that sends a Film. On a keyframe request it skips
// to the next group of pictures, which is as fast as an encoder and costs nothing.
type FilmPublisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession

	stop        context.CancelFunc
	sending     sync.WaitGroup
	keyframeDue atomic.Bool
	requests    atomic.Int64

	mu   sync.Mutex // guards the fields below
	errs []error
	last time.Time     // when the last video frame was sent
	gap  time.Duration // longest time between two video frames
}

// PublishFilm starts a publisher at a WHIP URL. It runs until Close or the end of the
// test.
func PublishFilm(t testing.TB, url string, f Film) *FilmPublisher {
	t.Helper()
	var list []Codec
	for _, c := range Codecs() {
		if c.Name == "H264" || c.Name == "opus" {
			list = append(list, c)
		}
	}
	pc, err := newAPI(t, list, nil).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	p := &FilmPublisher{PC: pc, stop: cancel}
	t.Cleanup(func() { p.Close(t) })
	connected := watchState(pc)
	units := accessUnits(f.Video)
	next := map[webrtc.RTPCodecType]func(n int) []byte{
		webrtc.RTPCodecTypeVideo: func() func(int) []byte {
			at := -1
			return func(int) []byte {
				at = p.nextFrame(units, at)
				return units[at]
			}
		}(),
		webrtc.RTPCodecTypeAudio: func(n int) []byte { return f.Audio[n%len(f.Audio)] },
	}
	for _, c := range list {
		track, err := webrtc.NewTrackLocalStaticSample(c.Parameters.RTPCodecCapability, c.Kind.String(), "test")
		if err != nil {
			t.Fatal(err)
		}
		sender, err := pc.AddTrack(track)
		if err != nil {
			t.Fatal(err)
		}
		p.sending.Go(func() { p.listen(sender) })
		p.sending.Go(func() { p.send(ctx, connected, track, c.FrameLength, next[c.Kind]) })
	}
	client := &whip.Client{URL: url}
	if p.Session, err = client.Publish(t.Context(), pc); err != nil {
		t.Fatalf("publish %s: %v", url, err)
	}
	return p
}

// nextFrame returns the index of the access unit to send after at.
func (p *FilmPublisher) nextFrame(units [][]byte, at int) int {
	p.recordSend(time.Now())
	at = (at + 1) % len(units)
	for p.keyframeDue.Load() && !startsGroup(units[at]) {
		at = (at + 1) % len(units)
	}
	if startsGroup(units[at]) {
		p.keyframeDue.Store(false)
	}
	return at
}

// startsGroup reports whether an access unit begins with parameter sets, which precede
// every keyframe.
func startsGroup(unit []byte) bool {
	at := nextStart(unit, 0)
	return at >= 0 && at+3 < len(unit) && unit[at+3]&0x1f == 7
}

// listen handles keyframe requests.
func (p *FilmPublisher) listen(sender *webrtc.RTPSender) {
	for {
		packets, _, err := sender.ReadRTCP()
		if err != nil {
			return
		}
		for _, packet := range packets {
			switch packet.(type) {
			case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
				p.requests.Add(1)
				p.keyframeDue.Store(true)
			}
		}
	}
}

func (p *FilmPublisher) send(
	ctx context.Context, connected <-chan struct{}, track *webrtc.TrackLocalStaticSample, interval time.Duration, frame func(int) []byte,
) {
	select {
	case <-connected:
	case <-ctx.Done():
		return
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for n := 0; ; n++ {
		err := track.WriteSample(media.Sample{Data: frame(n), Duration: interval})
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			p.mu.Lock()
			p.errs = append(p.errs, err)
			p.mu.Unlock()
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Requests returns the number of keyframe requests received.
func (p *FilmPublisher) Requests() int { return int(p.requests.Load()) }

// recordSend records that a video frame is sent.
func (p *FilmPublisher) recordSend(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		p.gap = max(p.gap, now.Sub(p.last))
	}
	p.last = now
}

// Gap returns the longest time between two video frames since the previous call. On a
// busy machine the publisher stalls too.
func (p *FilmPublisher) Gap() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	gap := p.gap
	p.gap = 0
	return gap
}

// Close sends DELETE and then closes the connection.
func (p *FilmPublisher) Close(t testing.TB) {
	t.Helper()
	p.stop()
	closeSession(t, p.Session, p.PC)
	p.Session = nil
	p.sending.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, err := range p.errs {
		t.Errorf("publisher: %v", err)
	}
}
