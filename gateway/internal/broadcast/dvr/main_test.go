package dvr

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const pieceLength = 6 * time.Second

var (
	discard    = slog.New(slog.DiscardHandler)
	testStream = stream{Public, "0123456789abcdef"}
)

// shape describes the pieces of a test.
type shape struct {
	fps       int // also the rate of its audio
	frameSize int // bytes
	codec     string
}

var small = shape{fps: 1, frameSize: 32, codec: frames.H264}

// piece returns the piece with a number of a stream that began at a time. Each frame names its
// rendition, piece and number, and every other second begins with a keyframe.
func (s shape) piece(start time.Time, number int) segmenter.Piece {
	position := time.Duration(number) * pieceLength
	p := segmenter.Piece{Number: number, Date: start.Add(position), Position: position, Duration: pieceLength}
	video := new(playout.NewBlack(frames.Track{Codec: s.codec}).Track)
	video.Rate = 90000
	for _, m := range []segmenter.Media{
		{Rendition: "source", Format: &cmaf.Format{Codecs: "avc1.42e01f", Track: *video}},
		{Rendition: "audio", Format: &cmaf.Format{Codecs: "opus", Track: *playout.OpusTrack()}},
	} {
		m.Format.Init = []byte("init of " + m.Format.Track.Codec)
		data := []byte("moof")
		for i := range 6 * s.fps {
			frame := fmt.Appendf(nil, "%-*s", s.frameSize, fmt.Sprintf("<%s %d %d>", m.Rendition, number, i))
			at := int64(number*6*s.fps+i) * int64(m.Format.Track.Rate) / int64(s.fps)
			m.Frames = append(m.Frames, segmenter.Frame{Offset: len(data), Size: len(frame), Time: at, Key: i%(2*s.fps) == 0 || m.Format.Track.Kind == "audio"})
			data = append(data, frame...)
		}
		m.Data, m.Size = [][]byte{data}, len(data)
		p.Media = append(p.Media, m)
	}
	return p
}

// testNode is a single node with a Service, whose pieces come from the test.
type testNode struct {
	*Service
	t    testing.TB
	cfg  Config
	stop func()
	// current is Service for the registry's goroutine, which outlives a restart.
	current atomic.Pointer[Service]
}

func startNode(tb testing.TB, options ...func(*Config)) *testNode {
	tb.Helper()
	n, err := node.Open(tb.Context(), node.Config{ID: "n1", Dir: tb.TempDir(), Log: discard, Env: &env.Env{}})
	if err != nil {
		tb.Fatal(err)
	}
	rooms := sfu.NewRooms(sfu.Config{}, discard)
	tn := &testNode{t: tb, cfg: Config{Node: n, Rooms: rooms, Dir: tb.TempDir(), Log: discard, Publish: func(string, events.Type, any) {}}}
	tn.cfg.IsPublic = func(cluster.Room) bool { return true }
	for _, option := range options {
		option(&tn.cfg)
	}
	tn.start()
	n.Attach(nil, func(c cluster.Change) { tn.current.Load().Apply(c) })
	tb.Cleanup(func() {
		tn.stop()
		rooms.Close()
		if err := n.Close(); err != nil {
			tb.Error(err)
		}
	})
	return tn
}

// start starts a new Service on the node's directory.
func (n *testNode) start() {
	n.cfg.RPC = noderpc.New(n.cfg.Node, discard)
	s, err := New(n.cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(n.t.Context()))
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	n.current.Store(s)
	n.Service, n.stop = s, func() {
		s.Flush()
		cancel()
		running.Wait()
		s.Close()
	}
}

func (n *testNode) createRoom(name string, keep time.Duration) cluster.Room {
	n.t.Helper()
	room := cluster.Room{Name: name, HLS: true, DVR: &cluster.DVR{Keep: int(keep.Seconds()), Started: time.Now()}}
	room, err := n.node.Registry.CreateRoom(n.t.Context(), cluster.Request{}, room)
	if err != nil {
		n.t.Fatal(err)
	}
	return room
}

func (n *testNode) sink(room cluster.Room) segmenter.Sink {
	return n.writers.openSink(seriesOf(room), testStream, func(time.Time) bool { return true })
}

// feed stores pieces as they end, in virtual time.
func feed(sink segmenter.Sink, s shape, start time.Time, from, to int) {
	for number := from; number < to; number++ {
		time.Sleep(time.Until(start.Add(time.Duration(number+1) * pieceLength)))
		sink.Add(s.piece(start, number))
	}
	time.Sleep(2 * time.Second) // for the writer and the caches
}

// seed writes closed chunks directly.
func seed(tb testing.TB, d *disk, of series, s shape, start time.Time, length time.Duration) {
	tb.Helper()
	const perChunk = int(chunkLength / pieceLength)
	for first, count := 0, int(length/pieceLength); first < count; first += perChunk {
		c, err := d.create(of, testStream, longestKeep, s.piece(start, first))
		for number := first; err == nil && number < min(count, first+perChunk); number++ {
			err = c.append(s.piece(start, number))
		}
		if err != nil || c.close() != nil {
			tb.Fatal("seeding has failed: ", err)
		}
	}
}

func (n *testNode) view(room cluster.Room) View {
	return n.View(room, Sight{Public: true}, func(int) error { return nil })
}

func (n *testNode) spans(room cluster.Room) []Span {
	n.t.Helper()
	list, _, err := n.view(room).Spans(n.t.Context(), Range{})
	if err != nil {
		n.t.Fatal(err)
	}
	return list
}

func (n *testNode) playlist(room cluster.Room, rendition string, r Range) string {
	n.t.Helper()
	response, _, err := n.view(room).Playlist(n.t.Context(), testStream.streamName(), rendition+playlistSuffix, r, 0)
	if err != nil {
		n.t.Fatal(err)
	}
	return string(response.Body)
}

func (n *testNode) file(room cluster.Room, name string) []byte {
	n.t.Helper()
	f, err := n.view(room).Open(n.t.Context(), testStream.streamName(), name)
	if err != nil {
		n.t.Fatalf("%s: %v", name, err)
	}
	b, err := io.ReadAll(f)
	if err != nil {
		n.t.Fatalf("%s: %v", name, err)
	}
	return b
}

func (n *testNode) clip(room cluster.Room, from, to time.Time) (*Clip, []byte) {
	n.t.Helper()
	clip, err := n.view(room).Clip(n.t.Context(), Range{from, to})
	if err != nil {
		n.t.Fatal(err)
	}
	var b bytes.Buffer
	if err := clip.Write(&b); err != nil || int64(b.Len()) != clip.Size {
		n.t.Fatalf("got %d bytes and %v, want %d bytes", b.Len(), err, clip.Size)
	}
	return clip, b.Bytes()
}

var pieceName = regexp.MustCompile(`(?m)^.*\.m4s$`)

// wantPieces requires that a playlist has exactly some pieces of the video.
func (n *testNode) wantPieces(room cluster.Room, playlist string, s shape, from, to int) {
	n.t.Helper()
	names := pieceName.FindAllString(playlist, -1)
	if len(names) != to-from || !strings.Contains(playlist, fmt.Sprintf("MEDIA-SEQUENCE:%d\n", from)) {
		n.t.Fatalf("got %d pieces in\n%.400s\nwant %d to %d", len(names), playlist, from, to)
	}
	for i, name := range names {
		if got, want := n.file(room, name), s.piece(time.Time{}, from+i).Media[0].Data[0]; !slices.Equal(got, want) {
			n.t.Fatalf("%s: got %.60q, want %.60q", name, got, want)
		}
	}
}

// diskUsage returns the number and the bytes of the files below a directory.
func diskUsage(tb testing.TB, dir string) (files int, size int64) {
	tb.Helper()
	err := filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files, size = files+1, size+info.Size()
		}
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return files, size
}
