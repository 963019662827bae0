package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	feedbackAll = []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}}
	vp8         = webrtc.RTPCodecCapability{MimeType: "video/VP8", ClockRate: 90000, RTCPFeedback: feedbackAll}
	opus        = webrtc.RTPCodecCapability{MimeType: "audio/opus", ClockRate: 48000, Channels: 2}
)

// cluster is a set of nodes in one process that connect over TCP.
type cluster struct {
	pipes bool // nodes are connected by net.Pipe instead of TCP
	t     testing.TB
	mu    sync.Mutex
	nodes map[string]*node
}

type node struct {
	*Relay
	name  string
	rooms *sfu.Rooms
	port  net.Listener
	stop  func() // simulates the death of the node
	wrap  func(net.Conn) net.Conn
}

func newCluster(t testing.TB, fanout int, names ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, nodes: make(map[string]*node)}
	for _, name := range names {
		c.add(name, fanout)
	}
	return c
}

func (c *cluster) add(name string, fanout int) *node {
	c.t.Helper()
	port := c.listen()
	log := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		log = slog.New(slog.NewTextHandler(testlog.Output(c.t), nil)).With("at", name)
	}
	n := &node{name: name, port: port, rooms: sfu.NewRooms(sfu.DefaultConfig(), log)}
	n.Relay = New(Config{Rooms: n.rooms, Node: name, Log: log, Fanout: fanout, Region: regionOf(name)})
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() {
		for {
			conn, err := port.Accept()
			if err != nil {
				return
			}
			done.Go(func() {
				var from [16]byte // the caller's name, which TLS would provide
				if _, err := io.ReadFull(conn, from[:]); err != nil {
					_ = conn.Close()
					return
				}
				if n.wrap != nil {
					conn = n.wrap(conn)
				}
				_ = n.Serve(ctx, conn, string(from[1:1+from[0]]))
			})
		}
	})
	n.stop = sync.OnceFunc(func() {
		_ = port.Close()
		cancel()
		if err := n.Close(); err != nil {
			c.t.Error(err)
		}
		done.Wait()
	})
	c.t.Cleanup(func() { n.stop(); n.rooms.Close() })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = n
	return n
}

func (c *cluster) at(name string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// pull makes the node to pull the room from the node from.
func (c *cluster) pull(to, from string) *Pull {
	c.t.Helper()
	p := c.at(to).Pull("room", func(ctx context.Context, name string) (net.Conn, error) {
		n := c.at(name)
		if n == nil {
			return nil, errors.New("no such node")
		}
		conn, err := n.dial(ctx)
		if err != nil {
			return nil, err
		}
		var me [16]byte
		me[0] = byte(copy(me[1:], to))
		_, err = conn.Write(me[:])
		return conn, err
	}, from)
	c.t.Cleanup(p.Close)
	return p
}

func ready(t testing.TB, p *Pull) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	defer cancel()
	if err := p.Ready(ctx); err != nil {
		t.Fatalf("ready: %v", err)
	}
}

// source is a publisher's track.
type source struct {
	packets          chan []byte
	done             chan struct{}
	close            func()
	keyframeRequests chan struct{}
}

func newSource() *source {
	s := &source{packets: make(chan []byte), done: make(chan struct{}), keyframeRequests: make(chan struct{}, 100)}
	s.close = sync.OnceFunc(func() { close(s.done) })
	return s
}

func (s *source) Read(b []byte) (int, error) {
	select {
	case p := <-s.packets:
		return copy(b, p), nil
	case <-s.done:
		return 0, io.EOF
	}
}

func (s *source) WriteRTCP(pkts []rtcp.Packet) error {
	for _, p := range pkts {
		if _, ok := p.(*rtcp.PictureLossIndication); ok {
			s.keyframeRequests <- struct{}{}
		}
	}
	return nil
}

func (s *source) write(b []byte) {
	select {
	case s.packets <- b:
	case <-s.done:
	}
}

// publisher sends audio and any number of video layers in lockstep.
type publisher struct {
	t         testing.TB
	claim     *sfu.Claim
	tracks    []*source // audio, then video
	sfuTracks []*sfu.Track
	seq       []uint16
	frame     int
	frames    atomic.Uint64 // copy of frame for other goroutines
	gone      chan sfu.EndReason
}

func publish(t testing.TB, n *node, name, session string, rids ...string) *publisher {
	t.Helper()
	p := &publisher{t: t, gone: make(chan sfu.EndReason, 1)}
	claim, err := n.rooms.Publish("room", name, sfu.ClaimConfig{Session: session, Identity: "someone", Name: "Someone", Video: true, Ended: func(reason sfu.EndReason) {
		p.end()
		p.gone <- reason
	}})
	if err != nil {
		t.Fatalf("publish: %v", err)
	}
	p.claim = claim
	t.Cleanup(p.stop)
	if len(rids) == 0 {
		rids = []string{""}
	}
	p.add(sfu.TrackConfig{Kind: "audio", Codec: opus, SSRC: 1, RED: sfu.RED{PayloadType: 63, Opus: 96}, Extensions: map[uint8]packet.ExtensionKind{3: packet.ExtensionAudioLevel}})
	for i, rid := range rids {
		p.add(sfu.TrackConfig{Kind: "video", Codec: vp8, SSRC: uint32(2 + i), RID: rid})
	}
	if err := claim.Start(); err != nil {
		t.Fatalf("start: %v", err)
	}
	return p
}

func (p *publisher) add(cfg sfu.TrackConfig) {
	p.t.Helper()
	s := newSource()
	tr, err := p.claim.AddTrack(cfg, s)
	if err != nil {
		p.t.Fatalf("add track: %v", err)
	}
	p.sfuTracks = append(p.sfuTracks, tr)
	p.tracks, p.seq = append(p.tracks, s), append(p.seq, uint16(65500+len(p.tracks)))
}

func (p *publisher) end() {
	for _, s := range p.tracks {
		s.close()
	}
}

func (p *publisher) stop() { p.end(); p.claim.Close() }

// step sends one frame on each track: one audio packet and three packets per layer.
func (p *publisher) step(key bool) {
	for i, s := range p.tracks {
		if i == 0 {
			b := datagram(p.seq[0], uint32(p.frame*960), true, fmt.Appendf(nil, "sound %d", p.frame))
			s.write(b)
			p.seq[0]++
			continue
		}
		for part := range 3 {
			payload := []byte{0x00, 0x01, byte(i), byte(part)} // continuation packet
			if part == 0 {
				payload = vp8Frame(key, 160*i, 90*i)
			}
			payload = append(payload, make([]byte, 100*i)...)
			s.write(datagram(p.seq[i], uint32(p.frame*3000), part == 2, binary.BigEndian.AppendUint32(payload, uint32(p.frame))))
			p.seq[i]++
		}
	}
	p.frame++
	p.frames.Store(uint64(p.frame))
}

// flush sends a frame and waits until its audio has reached n. Audio has no backlog, so
// recorders on different nodes start at the same packet only if none is in flight.
func (p *publisher) flush(n *node) {
	p.t.Helper()
	w, last := watch(p.t, n, "main", "audio"), p.seq[0]
	p.step(false)
	testwait.Eventually(p.t, "the audio arrives", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return slices.ContainsFunc(slices.Collect(maps.Keys(w.got)), func(seq uint64) bool { return uint16(seq) == last })
	})
}

func (p *publisher) sent() uint64 { return p.frames.Load() }

// vp8Frame returns the start of a frame (RFC 7741, RFC 6386 section 9.1).
func vp8Frame(key bool, width, height int) []byte {
	if !key {
		return []byte{0x10, 0x01, 0, 0}
	}
	b := []byte{0x10, 0x10, 0, 0, 0x9d, 0x01, 0x2a}
	b = binary.LittleEndian.AppendUint16(b, uint16(width))
	return binary.LittleEndian.AppendUint16(b, uint16(height))
}

func datagram(seq uint16, timestamp uint32, marker bool, payload []byte) []byte {
	b := make([]byte, 12, 12+len(payload))
	b[0], b[1] = 0x80, 96
	if marker {
		b[1] |= 0x80
	}
	binary.BigEndian.PutUint16(b[2:], seq)
	binary.BigEndian.PutUint32(b[4:], timestamp)
	return append(b, payload...)
}

// trackRecorder is an sfu.Output that records the packets of a track.
type trackRecorder struct {
	mu                sync.Mutex
	got               map[uint64]string
	more              chan struct{}
	duplicates, binds int
}

func (w *trackRecorder) Bind(_ packet.Source, _ packet.Format, backlog []*packet.Packet) {
	w.mu.Lock()
	w.binds++
	w.mu.Unlock()
	for _, p := range backlog {
		w.Write(p)
	}
}

func (w *trackRecorder) Join(s packet.Source, f packet.Format, packets []*packet.Packet) {
	w.Bind(s, f, packets)
}
func (w *trackRecorder) Hold()                {}
func (w *trackRecorder) Unbind(packet.Source) {}
func (w *trackRecorder) Write(p *packet.Packet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := w.got[p.Seq]; ok {
		w.duplicates++
	}
	w.got[p.Seq] = fmt.Sprint(p.Timestamp, p.Marker, p.Key, p.PictureID, p.Extensions, p.Redundant, string(p.Payload))
	select {
	case w.more <- struct{}{}:
	default:
	}
}

func (w *trackRecorder) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.got)
}

// watch records a track of a node's room, selected by kind or by RID.
func watch(t testing.TB, n *node, publication, track string) *trackRecorder {
	t.Helper()
	f, err := n.rooms.Follow("room")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	w := &trackRecorder{got: make(map[uint64]string), more: make(chan struct{}, 1)}
	testwait.Eventually(t, fmt.Sprintf("%s has the track %q of %s", n.name, track, publication), func() bool { // tracks are added one by one
		for _, o := range f.Offers() {
			for _, tr := range o.Tracks {
				if d := tr.Offer(); o.Publication == publication && (d.Kind == track || d.Kind == "video" && d.Layer.RID == track) {
					t.Cleanup(tr.Feed(w, 0))
					return true
				}
			}
		}
		return false
	})
	return w
}
