package recording_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// These tests send RTP through real rooms into real files, on the clock of
// testing/synctest. With the build tag e2e, ffmpeg encodes the media and decodes every
// file.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	room   = "demo"
	second = time.Second
	ms     = time.Millisecond
)

type (
	sender = recordingtest.Sender
	frame  = recordingtest.Frame
)

// fixture is a set of nodes that run on virtual time.
type fixture struct {
	*testing.T
	epoch    time.Time
	sessions int
	backlog  func() time.Duration // of the audio that is published next; may be nil
	nodes    sync.Map             // by name
	owner    atomic.Value         // name of the node that owns the room
}

// runFixture runs a test with one node, n1, which owns the room.
func runFixture(t *testing.T, test func(b *fixture, n *node), options ...func(*recording.Config)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &fixture{T: t, epoch: time.Now()}
		b.owner.Store("n1")
		test(b, b.node("n1", options...))
	})
}

// until advances the clock to at, and waits until all goroutines are blocked.
func (b *fixture) until(at time.Duration) {
	time.Sleep(time.Until(b.epoch.Add(at)))
	synctest.Wait()
}

func (b *fixture) after(d time.Duration) { b.until(time.Since(b.epoch) + d) }

func (b *fixture) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// node is an SFU's rooms together with their archive.
type node struct {
	*recording.Archive
	b           *fixture
	cfg         recording.Config
	rejectSpool atomic.Bool // makes Take fail

	mu     sync.Mutex // guards states
	states []recording.State
}

func (b *fixture) node(name string, options ...func(*recording.Config)) *node {
	b.Helper()
	n := &node{b: b}
	n.cfg = recording.Config{
		Dir: filepath.Join(b.TempDir(), "recordings"), Node: name, Rejoin: 30 * second, Rotate: 6 * time.Hour,
		Rooms: sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)),
		Log:   slog.New(slog.NewTextHandler(testlog.Output(b), &slog.HandlerOptions{Level: slog.LevelWarn})),
		OnChange: func(m recording.Manifest) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.states = append(n.states, m.State)
		},
		Owns: func(string) bool { return b.owner.Load() == name },
		Reach: func(name string) recording.Successor {
			other, _ := b.nodes.Load(name)
			return other.(*node)
		},
	}
	for _, o := range options {
		o(&n.cfg)
	}
	var err error
	n.Archive, err = recording.Open(n.cfg)
	b.must(err)
	b.nodes.Store(name, n)
	b.Cleanup(func() {
		n.Close()
		n.cfg.Rooms.Close()
	})
	return n
}

func (n *node) Continue(ctx context.Context, m recording.Manifest) error {
	return errors.Join(n.Archive.Continue(ctx, m), ctx.Err()) // like an RPC, fail if ctx is done
}

func (n *node) Take(ctx context.Context, id, file string, body io.Reader) error {
	if n.rejectSpool.Load() {
		return io.ErrClosedPipe
	}
	return n.Archive.Take(ctx, id, file, body)
}

// snapshot copies the node's directory as a crash would leave it.
func (n *node) snapshot() (dir string) {
	synctest.Wait()
	dir = n.b.TempDir()
	n.b.must(os.CopyFS(dir, os.DirFS(n.cfg.Dir)))
	return dir
}

func withDir(dir string) func(*recording.Config) { return func(c *recording.Config) { c.Dir = dir } }

func (n *node) wantStates(want ...recording.State) {
	n.b.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(n.states, want) {
		n.b.Errorf("%s: got states %v, want %v", n.cfg.Node, n.states, want)
	}
}

// start starts an automatic recording of the room.
func (n *node) start(options ...func(*recording.Options)) (id string) {
	n.b.Helper()
	synctest.Wait()
	o := recording.Options{Room: room, Auto: true}
	for _, option := range options {
		option(&o)
	}
	m, err := n.Start(o)
	n.b.must(err)
	return m.ID
}

func (n *node) info(id string) recording.Manifest {
	n.b.Helper()
	synctest.Wait()
	m, err := n.Info(id)
	n.b.must(err)
	return m
}

// finish stops a recording and checks that it has the given number of parts and that
// each matches the manifest.
func (n *node) finish(id string, parts int) recording.Manifest {
	n.b.Helper()
	_, err := n.Stop(n.b.Context(), id)
	n.b.must(err)
	m := n.info(id)
	if m.State != recording.Ready || len(m.Parts) != parts {
		n.b.Fatalf("got %+v, want it ready with %d parts", m, parts)
	}
	for i := range m.Parts {
		_, err := recording.Verify(n.file(m, i), "")
		n.b.must(err)
		checkPlayable(n.b.T, n.file(m, i), &m.Parts[i])
	}
	return m
}

func (n *node) file(m recording.Manifest, part int) string {
	return filepath.Join(n.cfg.Dir, m.ID, m.Parts[part].File)
}

// publish starts a session on the main publication, which lasts as long as its senders.
func (n *node) publish(senders ...*sender) { n.b.publish("main", "", []*node{n}, senders...) }

// publish sends the same packets to several nodes, as a relay between them does.
func (b *fixture) publish(publication, identity string, nodes []*node, senders ...*sender) {
	b.Helper()
	b.sessions++
	cfg := sfu.ClaimConfig{Session: fmt.Sprint("s", b.sessions), Identity: identity, Name: strings.ToUpper(identity), Ended: func(sfu.EndReason) {}}
	cfg.Video = slices.ContainsFunc(senders, func(s *sender) bool { return s.Clip.Kind() == "video" })
	var claims []*sfu.Claim
	for _, n := range nodes {
		claim, err := n.cfg.Rooms.Publish(room, publication, cfg)
		b.must(err)
		b.must(claim.Start())
		claims = append(claims, claim)
	}
	var sending, session sync.WaitGroup
	for i, s := range senders {
		w := &trackSink{claims: claims, cfg: sfu.TrackConfig{Kind: s.Clip.Kind(), Codec: s.Clip.Codec, SSRC: uint32(b.sessions*10 + i), RID: s.RID}}
		if w.cfg.Kind == "audio" {
			w.cfg.Backlog = b.backlog
		}
		w.onRequest = s.OnRequest
		if w.onRequest != nil {
			w.cfg.Codec.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
		}
		w.cfg.Extensions = map[uint8]packet.ExtensionKind{orientationID: packet.ExtensionOrientation, recordingtest.ColorID: packet.ExtensionColorSpace}
		sending.Go(func() {
			s.Run(b.Context(), b.epoch, w)
			time.Sleep(ms)
			for _, src := range w.sources {
				close(src)
			}
		})
	}
	session.Go(func() {
		sending.Wait()
		for _, claim := range claims {
			claim.Close()
		}
	})
	b.Cleanup(session.Wait)
}

// orientationID is the id of the video orientation extension in packets of senders.
const orientationID = 13

// trackSink adds its track when the first packet arrives, as a connection does.
type trackSink struct {
	claims    []*sfu.Claim
	cfg       sfu.TrackConfig
	tracks    []*sfu.Track
	sources   []source
	onRequest func() // may be nil
}

func (w *trackSink) Packet(p *rtp.Packet) {
	for ; len(w.claims) > 0; w.claims = w.claims[1:] {
		src := make(source, 4096)
		if track, err := w.claims[0].AddTrack(w.cfg, feedback{src, w.onRequest}); err == nil { // otherwise the session was replaced
			w.tracks, w.sources = append(w.tracks, track), append(w.sources, src)
		}
	}
	for _, src := range w.sources {
		select {
		case src <- p:
		default: // the track no longer reads
		}
	}
}

func (w *trackSink) Report(ntp uint64, timestamp uint32) {
	for _, track := range w.tracks {
		track.SenderReport(ntp, timestamp, time.Now())
	}
}

type source chan *rtp.Packet

func (s source) Read(b []byte) (int, error) {
	p, ok := <-s
	if !ok {
		return 0, io.EOF
	}
	return p.MarshalTo(b)
}

// feedback is a source that reports keyframe requests.
type feedback struct {
	source
	onRequest func()
}

func (f feedback) WriteRTCP(packets []rtcp.Packet) error {
	for _, p := range packets {
		if _, ok := p.(*rtcp.PictureLossIndication); ok && f.onRequest != nil {
			f.onRequest()
		}
	}
	return nil
}

// avSenders returns a video and an audio sender.
func (b *fixture) avSenders(from, to time.Duration) (video, audio *sender) {
	return &sender{Clip: videoClip(b.T, "H264", recordingtest.Small), From: from, To: to}, &sender{Clip: audioClip(b.T), From: from, To: to}
}

// during returns an Edit function that applies edit to the frames in [from, to).
func during(from, to time.Duration, edit func(*frame)) func(time.Duration, *frame) {
	return func(at time.Duration, f *frame) {
		if from <= at && at < to {
			edit(f)
		}
	}
}

func skipFrame(f *frame) { f.Data = nil }

func losePackets(f *frame) { f.Network = func([]*rtp.Packet) []*rtp.Packet { return nil } }

// wantPart checks the frame count of each track and the gaps, written as "video loss
// 1000+500" and rounded to 10 ms.
func (b *fixture) wantPart(p recording.Part, frames []int, gaps ...string) {
	b.Helper()
	var got []int
	for _, t := range p.Tracks {
		got = append(got, t.Frames)
	}
	if !slices.Equal(got, frames) {
		b.Errorf("part %d: got %v frames, want %v", p.N, got, frames)
	}
	if got := describe(p.Missing); !slices.Equal(got, slices.Sorted(slices.Values(gaps))) {
		b.Errorf("part %d: got gaps %q, want %q", p.N, got, gaps)
	}
}

func describe(gaps []finisher.Gap) (list []string) {
	for _, g := range gaps {
		list = append(list, fmt.Sprintf("%s %s %d+%d", g.Kind, g.Reason, (g.At+5)/10*10, (g.Length+5)/10*10))
	}
	slices.Sort(list)
	return list
}

func (b *fixture) wantComplete(m recording.Manifest, want bool) {
	b.Helper()
	if p := m.Parts[0]; m.Complete != want {
		b.Errorf("got complete %v, %d frames, gaps %v", m.Complete, p.Tracks[0].Frames, describe(p.Missing))
	}
}

func dropKeyframe(f *frame) {
	if f.N == 0 {
		skipFrame(f)
	}
}
