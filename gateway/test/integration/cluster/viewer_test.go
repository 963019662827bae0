package cluster_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

const keyframeInterval = 30 // frames

// viewer records when each numbered frame first arrives complete.
type viewer struct {
	t     *testing.T
	codec gatewaytest.Codec
	stop  func()

	mu           sync.Mutex // guards the fields below
	depacketizer rtp.Depacketizer
	timestamp    uint32
	frame        []byte // the part of the frame with that timestamp that has arrived
	arrivals     map[int]time.Time
	newest       int
	first        int // the frame from which playback is checked
	steps        []whep.Step
}

// startViewer runs play until the viewer is stopped or the test ends.
func startViewer(t *testing.T, codec gatewaytest.Codec, play func(context.Context, *viewer) error) *viewer {
	t.Helper()
	v := &viewer{t: t, codec: codec, depacketizer: codec.Depacketizer(), arrivals: map[int]time.Time{}}
	ctx, cancel := context.WithCancel(t.Context())
	var playing sync.WaitGroup
	playing.Go(func() {
		if err := play(ctx, v); err != nil && ctx.Err() == nil {
			t.Errorf("a viewer gave up: %v", err)
		}
	})
	v.stop = func() {
		cancel()
		playing.Wait()
	}
	t.Cleanup(v.stop)
	return v
}

// play starts a viewer that follows reconnect events.
func play(t *testing.T, url string, codec gatewaytest.Codec) *viewer {
	t.Helper()
	return startViewer(t, codec, func(ctx context.Context, v *viewer) error {
		return (&whep.Client{URL: url, HTTP: sim.Client(t)}).Stay(ctx, v.connect, v.read, v.recordStep)
	})
}

func (v *viewer) connect() (*webrtc.PeerConnection, error) {
	pc, err := sim.NewPeerConnection(v.t, webrtc.Configuration{})
	if err != nil {
		return nil, err
	}
	return pc, receiveVideo(pc)
}

func receiveVideo(pc *webrtc.PeerConnection) error {
	_, err := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	return err
}

func (v *viewer) read(_ *webrtc.TrackRemote, p *rtp.Packet) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if p.Timestamp != v.timestamp {
		v.timestamp, v.frame = p.Timestamp, v.frame[:0]
	}
	data, _ := v.depacketizer.Unmarshal(p.Payload) // after an error, the frame is incomplete
	v.frame = append(v.frame, data...)
	if !p.Marker {
		return
	}
	n := gatewaytest.FrameNumber(v.frame)
	complete := n >= 0 && (bytes.Equal(v.frame, v.codec.Frame(n, false)) || bytes.Equal(v.frame, v.codec.Frame(n, true)))
	if complete && v.arrivals[n].IsZero() {
		v.arrivals[n], v.newest = time.Now(), max(v.newest, n)
	}
}

func (v *viewer) recordStep(s whep.Step) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.steps = append(v.steps, s)
}

// count returns how many steps of a kind have occurred.
func (v *viewer) count(what whipclient.StayEvent) (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.steps {
		if s.What == what {
			n++
		}
	}
	return n
}

// playback returns the frames that are missing and the longest pause, since awaitPlaying.
func (v *viewer) playback() (missing []int, pause time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	last := v.arrivals[v.first]
	for n := v.first + 1; n <= v.newest; n++ {
		if at := v.arrivals[n]; at.IsZero() {
			missing = append(missing, n)
		} else if at.After(last) {
			pause, last = max(pause, at.Sub(last)), at
		}
	}
	return missing, max(pause, time.Since(last))
}

// awaitPlaying waits until the viewers have caught up after joining. Their playback is checked
// from then on.
func awaitPlaying(t *testing.T, viewers ...*viewer) {
	t.Helper()
	for _, v := range viewers {
		testwait.Eventually(t, "a viewer plays", func() bool {
			v.mu.Lock()
			defer v.mu.Unlock()
			v.first = v.newest
			return len(v.arrivals) > keyframeInterval
		})
	}
}

// wantAllFrames checks that no viewer has missed a frame, or paused for longer than limit.
func wantAllFrames(t *testing.T, limit time.Duration, viewers ...*viewer) {
	t.Helper()
	var longest time.Duration
	for i, v := range viewers {
		missing, pause := v.playback()
		if len(missing) > 0 || pause > limit {
			t.Errorf("viewer %d: got the missing frames %v and a pause of %v, want none and at most %v", i, missing, pause, limit)
		}
		longest = max(longest, pause)
	}
	t.Logf("the longest pause of %d viewers is %v", len(viewers), longest)
}
