package transcode

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const testRoom, testPublication = "demo", "main"

// bed is a Service with a real SFU and one room.
type bed struct {
	*Service
	t       *testing.T
	rooms   *sfu.Rooms
	edge    *sfu.Follower // stands for another node
	enabled atomic.Bool
	ssrc    atomic.Uint32 // of the newest track
	log     testlog.Buffer
	running sync.WaitGroup
}

func newBed(t *testing.T, encoders Encoders, ladder Ladder, options ...func(*Service)) *bed {
	t.Helper()
	b := &bed{t: t}
	b.enabled.Store(true)
	log := slog.New(slog.NewTextHandler(io.MultiWriter(&b.log, testlog.Output(t)), &slog.HandlerOptions{Level: slog.LevelDebug}))
	b.rooms = sfu.NewRooms(sfu.Config{OnEvent: func(e sfu.Event) { b.OnRoomEvent(e) }}, slog.New(slog.DiscardHandler))
	b.Service = New(Config{Rooms: b.rooms, Enabled: func(string) bool { return b.enabled.Load() }, Encoders: encoders, Ladder: ladder, MaxPixels: 1920 * 1080, Log: log})
	for _, o := range options {
		o(b.Service)
	}
	err := b.rooms.Put(testRoom, sfu.Settings{Transcode: true, Replace: true})
	if err == nil {
		b.edge, err = b.rooms.Follow(testRoom)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.running.Go(func() { b.Run(t.Context()) })
	t.Cleanup(func() {
		b.running.Wait()
		b.edge.Close()
		b.rooms.Close()
	})
	return b
}

func (b *bed) enable(on bool) {
	b.enabled.Store(on)
	b.Apply(cluster.Change{Room: &cluster.Room{Name: testRoom, Transcode: on}})
}

// want sets the demand of the edge's viewers.
func (b *bed) want(d sfu.Demand) { b.edge.Demand(map[string]sfu.Demand{testPublication: d}) }

func (b *bed) status() Status { return b.Status(testRoom, testPublication) }

func (b *bed) mute(video bool) {
	if _, err := b.rooms.Mute(testRoom, testPublication, sfu.Muted{Video: video}); err != nil {
		b.t.Fatal(err)
	}
}

// wire carries a Sender's packets to a track. It counts keyframe requests and ignores them.
type wire struct {
	packets  chan []byte
	done     <-chan struct{}
	requests *atomic.Int32
}

func (w wire) Packet(p *rtp.Packet) {
	data, _ := p.Marshal()
	select {
	case w.packets <- data:
	case <-w.done:
	}
}

func (wire) Report(uint64, uint32) {}

func (w wire) Read(b []byte) (int, error) {
	select {
	case data := <-w.packets:
		return copy(b, data), nil
	case <-w.done:
		return 0, io.EOF
	}
}

func (w wire) WriteRTCP([]rtcp.Packet) error {
	w.requests.Add(1)
	return nil
}

// publisher is a claim whose tracks are fed by Senders.
type publisher struct {
	stop     context.CancelFunc
	requests atomic.Int32
}

func (b *bed) publish(senders ...*recordingtest.Sender) *publisher {
	b.t.Helper()
	claim, err := b.rooms.Publish(testRoom, testPublication, sfu.ClaimConfig{Video: senders[0].Clip.Kind() == "video"})
	if err == nil {
		err = claim.Start()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return b.send(claim, senders...)
}

// orientationID is the ID of the video orientation extension in the packets of senders.
const orientationID = 13

// send adds a track to claim for each sender.
func (b *bed) send(claim *sfu.Claim, senders ...*recordingtest.Sender) *publisher {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	p := &publisher{stop: func() { cancel(); claim.Close() }}
	for _, s := range senders {
		w, codec := wire{make(chan []byte), ctx.Done(), &p.requests}, s.Clip.Codec
		codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		extensions := map[uint8]packet.ExtensionKind{orientationID: packet.ExtensionOrientation, recordingtest.ColorID: packet.ExtensionColorSpace}
		if _, err := claim.AddTrack(sfu.TrackConfig{Kind: s.Clip.Kind(), Codec: codec, SSRC: b.ssrc.Add(1), RID: s.RID, Extensions: extensions}, w); err != nil {
			b.t.Fatal(err)
		}
		b.running.Go(func() { s.Run(ctx, time.Now(), w) })
	}
	return p
}

// layers returns the publication's video tracks by RID.
func (b *bed) layers() map[string]*sfu.Track {
	all := make(map[string]*sfu.Track)
	for _, o := range b.edge.Offers() {
		for _, t := range o.Tracks {
			if offer := t.Offer(); offer.Kind == "video" {
				all[offer.Layer.RID] = t
			}
		}
	}
	return all
}

// rids lists the derived layers.
func (b *bed) rids() string {
	var rids []string
	for rid, t := range b.layers() {
		if t.Offer().Derived {
			rids = append(rids, rid)
		}
	}
	slices.Sort(rids)
	return strings.Join(rids, " ")
}

// capture collects the frames of a layer.
type capture struct {
	mu     sync.Mutex
	frames []frameio.Frame
}

// watch waits for a layer, and captures it from its cached keyframe.
func (b *bed) watch(rid string) *capture {
	b.t.Helper()
	var track *sfu.Track
	testwait.Eventually(b.t, "the layer "+rid+" exists", func() bool { track = b.layers()[rid]; return track != nil })
	reader, err := frameio.Tap(track, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	c := &capture{}
	b.running.Go(func() {
		defer reader.Close()
		for f, err := reader.Read(b.t.Context()); err == nil; f, err = reader.Read(b.t.Context()) {
			c.mu.Lock()
			c.frames = append(c.frames, f)
			c.mu.Unlock()
		}
	})
	return c
}

func (c *capture) all() []frameio.Frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.frames)
}

// waitMore waits for n further frames.
func (c *capture) waitMore(t *testing.T, n int) {
	t.Helper()
	n += len(c.all())
	testwait.Eventually(t, "more frames arrive", func() bool { return len(c.all()) >= n })
}

// longestPause returns the longest time without a frame, up to now.
func (c *capture) longestPause() (longest time.Duration) {
	next := time.Now()
	for _, f := range slices.Backward(c.all()) {
		longest, next = max(longest, next.Sub(f.Arrived)), f.Arrived
	}
	return longest
}

// checkOrder fails unless the frames' timestamps increase.
func (c *capture) checkOrder(t *testing.T) {
	t.Helper()
	all := c.all()
	for i := 1; i < len(all); i++ {
		if all[i].Time <= all[i-1].Time {
			t.Fatalf("frame %d: got timestamp %d after %d, want a later one", i, all[i].Time, all[i-1].Time)
		}
	}
}
