package gatewaytest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Staying is a viewer or publisher that follows reconnect events and recovers from a
// lost session.
type Staying struct {
	// Frames receives every frame of a viewer, in order; a full channel drops the newest.
	Frames chan Sample
	// Steps receives the client's steps; a full channel drops the newest.
	Steps chan whep.Step

	stop    context.CancelFunc
	working sync.WaitGroup
	err     error // of Stay; read after working
}

func (s *Staying) record(step whep.Step) {
	select {
	case s.Steps <- step:
	default:
	}
}

func newStaying(t testing.TB) (s *Staying, ctx context.Context) {
	t.Helper()
	s = &Staying{Frames: make(chan Sample, 4096), Steps: make(chan whep.Step, 64)}
	ctx, s.stop = context.WithCancel(context.WithoutCancel(t.Context()))
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("reconnecting client: %v", err)
		}
	})
	return s, ctx
}

// Close ends the session and returns the error of Stay, if any.
func (s *Staying) Close() error {
	s.stop()
	s.working.Wait()
	return s.err
}

// Wait waits for a step of the given kind, and fails the test after limit.
func (s *Staying) Wait(t testing.TB, what string, limit time.Duration) whep.Step {
	t.Helper()
	timeout := time.After(limit)
	for {
		select {
		case step := <-s.Steps:
			if string(step.What) == what {
				return step
			}
		case <-timeout:
			t.Fatalf("waited %v for %q", limit, what)
		}
	}
}

// ViewStaying starts a Staying viewer of one codec.
func ViewStaying(t testing.TB, base, room string, c Codec) *Staying {
	t.Helper()
	s, ctx := newStaying(t)
	api := newAPI(t, []Codec{c}, nil)
	connect := func() (*webrtc.PeerConnection, error) {
		pc, err := api.NewPeerConnection(webrtc.Configuration{})
		if err != nil {
			return nil, err
		}
		return pc, addReceiver(pc, c.Kind)
	}
	assemble := newAssembler(c, s.Frames)
	read := func(_ *webrtc.TrackRemote, p *rtp.Packet) { assemble(p) }
	client := &whep.Client{URL: base + "/whep/" + room, HTTP: Way{}.client(t)}
	s.working.Go(func() { s.err = client.Stay(ctx, connect, read, s.record) })
	return s
}

// PublishStaying starts a Staying publisher for each base URL. All send the same
// numbered frames of one codec.
func PublishStaying(t testing.TB, room string, interval int, c Codec, bases ...string) []*Staying {
	t.Helper()
	track, err := webrtc.NewTrackLocalStaticSample(c.Parameters.RTPCodecCapability, c.Kind.String(), "test")
	if err != nil {
		t.Fatal(err)
	}
	api := newAPI(t, []Codec{c}, nil)
	var all []*Staying
	for _, base := range bases {
		s, ctx := newStaying(t)
		connect := func() (*webrtc.PeerConnection, error) {
			pc, err := api.NewPeerConnection(webrtc.Configuration{})
			if err != nil {
				return nil, err
			}
			sender, err := pc.AddTrack(track)
			if err == nil {
				s.working.Go(func() { drain(sender.Read) })
			}
			return pc, err
		}
		client := &whip.Client{URL: base + "/whip/" + room, HTTP: Way{}.client(t)}
		s.working.Go(func() { s.err = client.Stay(ctx, connect, s.record) })
		s.Wait(t, string(whip.Up), 20*time.Second)
		all = append(all, s)
	}
	s, ctx := newStaying(t)
	s.working.Go(func() {
		tick := time.NewTicker(c.FrameLength)
		defer tick.Stop()
		for n := 0; ; n++ {
			s.err = track.WriteSample(media.Sample{Data: c.Frame(n, n%interval == 0), Duration: c.FrameLength})
			if s.err != nil {
				return
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return all
}
