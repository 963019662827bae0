package egress

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	mrand "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestStress concurrently starts, stops and moves viewers, switches their sources and
// sends NACKs while tracks are written, and then closes the plane. pion decrypts all
// output. No index may be used for two different packets, first transmissions must keep
// the order that the package comment promises, and nothing may be sent after Close.
func TestStress(t *testing.T) {
	oneByOne := func(t *testing.T, w *fakeNetwork) {
		t.Helper()
		newStress(t, func(int) *stressClient { return w.newClient(t) }, w, w).run(w.close)
	}
	t.Run("one by one", func(t *testing.T) { oneByOne(t, &fakeNetwork{}) })
	t.Run("virtual time", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { oneByOne(t, &fakeNetwork{virtual: true}) })
	})
	t.Run("kernel sockets", func(t *testing.T) {
		var sockets []PacketWriter
		for range 2 {
			sockets = append(sockets, stressSocket(t))
		}
		var reading sync.WaitGroup
		s := newStress(t, func(int) *stressClient { return newSocketClient(t, &reading) }, sockets...)
		s.run(func() {})
		for _, e := range s.clients {
			e.close()
		}
		reading.Wait()
	})
}

func stressSocket(t *testing.T) *net.UDPConn {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// stressClient receives one viewer's datagrams.
type stressClient struct {
	t       *testing.T
	keys    Keys
	addrs   [2]netip.AddrPort
	conns   []*net.UDPConn // nil for a fakeNetwork
	ordered bool           // the path preserves order
	virtual bool           // the test runs in virtual time

	mu      sync.Mutex // guards the fields below
	in, out *srtp.Context
	streams map[uint32]*clientStream
	packets int
	again   int
	// strict is set while only the shard sends the viewer's packets, so that they are
	// in order. Packets sent by a source change may overtake the shard by a batch.
	strict bool
}

// maxReorder is the most packets by which one may be overtaken in virtual time. In real time,
// the tracks run ahead of a sender for as long as it waits for a processor.
const maxReorder = 4 * shardMessages

// clientStream holds the packets received on one SSRC.
type clientStream struct {
	newest     uint64
	ciphertext map[uint64][]byte
}

func newStressClient(t *testing.T) *stressClient {
	t.Helper()
	profiles := []srtp.ProtectionProfile{
		srtp.ProtectionProfileAeadAes128Gcm, srtp.ProtectionProfileAeadAes256Gcm, srtp.ProtectionProfileAes128CmHmacSha1_80,
	}
	profile := profiles[mrand.N(len(profiles))]
	e := &stressClient{t: t, keys: testKeys(t, profile), streams: map[uint32]*clientStream{}}
	_, _ = rand.Read(e.keys.LocalKey) // every viewer has its own
	var err, other error
	e.in, err = srtp.CreateContext(e.keys.LocalKey, e.keys.LocalSalt, profile)
	e.out, other = srtp.CreateContext(e.keys.RemoteKey, e.keys.RemoteSalt, profile)
	if err := errors.Join(err, other); err != nil {
		t.Error(err)
	}
	return e
}

// arrived decrypts and checks a datagram.
func (e *stressClient) arrived(b []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if b[1] >= 192 && b[1] < 224 {
		if plain, err := e.in.DecryptRTCP(nil, b, nil); err != nil {
			e.t.Errorf("RTCP does not decrypt: %v", err)
		} else if _, err := rtcp.Unmarshal(plain); err != nil {
			e.t.Errorf("RTCP does not parse: %v", err)
		}
		return
	}
	e.packets++
	plain, err := e.in.DecryptRTP(nil, b, nil)
	var p rtp.Packet
	if err == nil {
		err = p.Unmarshal(plain)
	}
	if err != nil {
		e.t.Errorf("RTP %x does not decrypt: %v", b[:12], err)
		return
	}
	s := e.streams[p.SSRC]
	if s == nil {
		s = &clientStream{newest: 1<<16 + uint64(p.SequenceNumber) - 1, ciphertext: map[uint64][]byte{}}
		e.streams[p.SSRC] = s
	}
	index := s.newest + uint64(int64(int16(p.SequenceNumber-uint16(s.newest))))
	before := s.ciphertext[index]
	switch {
	case before != nil && !bytes.Equal(before, b):
		e.t.Errorf("SSRC %x, index %d: used for two different packets", p.SSRC, index)
	case before != nil:
		e.again++
		if p.SSRC == videoRTX {
			e.t.Errorf("retransmission %d came twice", index)
		}
	// Retransmissions with RTX are sent both by the pacer and by the caller of HandleRTCP.
	case index < s.newest && e.ordered && (e.strict && p.SSRC != videoRTX || e.virtual && s.newest-index > maxReorder):
		e.t.Errorf("SSRC %x: %d comes after %d", p.SSRC, index, s.newest)
	}
	s.newest = max(s.newest, index)
	s.ciphertext[index] = bytes.Clone(b)
	delete(s.ciphertext, s.newest-windowSize)
	if text := string(p.Payload); p.SSRC != videoRTX && !bytes.HasPrefix(p.Payload, []byte("packet ")) {
		e.t.Errorf("SSRC %x, index %d: the payload is %q", p.SSRC, index, text)
	}
}

// nack returns an encrypted NACK for some recent packets.
func (e *stressClient) nack() []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	for ssrc, s := range e.streams {
		if ssrc == videoRTX {
			continue
		}
		from := s.newest - mrand.Uint64N(100)
		var seqs []uint16
		for i := range mrand.Uint64N(20) {
			// The copy of a packet that is still in the shard's batch would overtake those before it.
			if !e.strict || from+i <= s.newest {
				seqs = append(seqs, uint16(from+i))
			}
		}
		if len(seqs) == 0 {
			return nil
		}
		raw, err := rtcp.Marshal([]rtcp.Packet{
			&rtcp.ReceiverReport{SSRC: 1},
			&rtcp.TransportLayerNack{SenderSSRC: 1, MediaSSRC: ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(seqs)},
		})
		if err == nil {
			raw, err = e.out.EncryptRTCP(nil, raw, nil)
		}
		if err != nil {
			e.t.Error(err)
		}
		return raw
	}
	return nil
}

// close closes the client's sockets.
func (e *stressClient) close() {
	for _, c := range e.conns {
		_ = c.Close()
	}
}

// newSocketClient returns a client that reads from two sockets.
func newSocketClient(t *testing.T, reading *sync.WaitGroup) *stressClient {
	t.Helper()
	e := newStressClient(t)
	for i := range e.addrs {
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Error(err)
			return e
		}
		e.conns = append(e.conns, conn)
		e.addrs[i] = conn.LocalAddr().(*net.UDPAddr).AddrPort()
		reading.Go(func() {
			b := make([]byte, 1<<16)
			for {
				n, err := conn.Read(b)
				if err != nil {
					return
				}
				e.arrived(b[:n])
			}
		})
	}
	return e
}

// fakeNetwork is a PacketWriter that delivers datagrams to clients synchronously.
type fakeNetwork struct {
	clients sync.Map // of *stressClient by netip.AddrPort
	ports   atomic.Uint32
	closed  atomic.Bool
	virtual bool // see stressClient
}

func (w *fakeNetwork) newClient(t *testing.T) *stressClient {
	t.Helper()
	e := newStressClient(t)
	e.ordered, e.virtual = true, w.virtual
	for i := range e.addrs {
		e.addrs[i] = netip.AddrPortFrom(viewerAddr.Addr(), uint16(w.ports.Add(1)))
		w.clients.Store(e.addrs[i], e)
	}
	return e
}

func (w *fakeNetwork) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	e, ok := w.clients.Load(to)
	if !ok {
		return 0, fmt.Errorf("no client at %v", to)
	}
	if w.closed.Load() {
		e.(*stressClient).t.Errorf("%d bytes were sent after the plane was closed", len(b))
	}
	e.(*stressClient).arrived(b)
	return len(b), nil
}

func (w *fakeNetwork) close() { w.closed.Store(true) }

// stressTrack is a Source that writes to its bound streams. As in package sfu, a lock
// serializes Bind and Write.
type stressTrack struct {
	kind             string
	keyframeRequests atomic.Int64
	ring             [1024]atomic.Pointer[packet.Packet]

	mu      sync.Mutex // guards the fields below
	seq     uint64
	group   []*packet.Packet // from the last keyframe on
	targets map[*Stream]bool
}

func (t *stressTrack) Packet(seq uint64) *packet.Packet {
	if p := t.ring[seq%uint64(len(t.ring))].Load(); p != nil && p.Seq == seq {
		return p
	}
	return nil
}

func (t *stressTrack) Clock(now time.Time) (uint32, bool) {
	return uint32(now.UnixMilli() * 90), true
}

func (t *stressTrack) Expected(now time.Time) (uint32, bool) { return t.Clock(now) }

func (t *stressTrack) Timeline() any { return t }

func (t *stressTrack) RequestKeyframe() { t.keyframeRequests.Add(1) }

// write forwards the next packet. One in forty is lost upstream.
func (t *stressTrack) write() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seq++
	if t.seq%40 == 7 {
		t.seq++
	}
	now := time.Now()
	p := &packet.Packet{
		Seq: t.seq, Timestamp: uint32(now.UnixMilli() * 90), Marker: t.seq%5 == 0, Arrived: now,
		Payload: fmt.Appendf(nil, "packet %d of %p %s", t.seq, t, bytes.Repeat([]byte{'x'}, mrand.N(900))),
	}
	if t.kind == "video" && (t.seq%250 == 0 || t.keyframeRequests.Swap(0) > 0) {
		p.Key, t.group = true, nil
	}
	t.ring[p.Seq%uint64(len(t.ring))].Store(p)
	t.group = append(t.group, p)
	for s := range t.targets {
		s.Write(p)
	}
}

func (t *stressTrack) attach(s *Stream, f packet.Format, backlog bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var group []*packet.Packet
	if backlog && len(t.group) > 0 && t.group[0].Key {
		group = slices.Clip(t.group)
	}
	s.Bind(t, f, group)
	t.targets[s] = true
}

func (t *stressTrack) detach(s *Stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.targets, s)
	s.Unbind(t)
}

// stress is the state of one run.
type stress struct {
	t               *testing.T
	plane           *Plane
	tracks          []*stressTrack // the first is audio
	newStressClient func(int) *stressClient
	stopped         chan struct{}

	mu      sync.Mutex // guards clients
	clients []*stressClient
}

func newStress(t *testing.T, clients func(int) *stressClient, sockets ...PacketWriter) *stress {
	t.Helper()
	s := &stress{t: t, plane: NewPlane(slog.New(slog.DiscardHandler), sockets...), newStressClient: clients, stopped: make(chan struct{})}
	for i := range 4 {
		kind := "video"
		if i == 0 {
			kind = "audio"
		}
		// Near the wrap of the publisher's numbers.
		s.tracks = append(s.tracks, &stressTrack{kind: kind, seq: 2<<16 - uint64(200*i) - 100, targets: map[*Stream]bool{}})
	}
	return s
}

func (s *stress) isStopped() bool {
	select {
	case <-s.stopped:
		return true
	default:
		return false
	}
}

// run runs for 1.5 s, or for 30 s with SLUICE_LONG.
func (s *stress) run(closed func()) {
	s.t.Helper()
	length := testwait.Size(1500*time.Millisecond, 30*time.Second)
	var actors sync.WaitGroup
	for i, track := range s.tracks {
		actors.Go(func() {
			tick := time.NewTicker(time.Millisecond)
			defer tick.Stop()
			for n := 0; !s.isStopped(); n++ {
				for range 1 + mrand.N(1+4*min(i, 1)) {
					track.write()
				}
				<-tick.C
			}
		})
	}
	for i := range 12 {
		actors.Go(func() {
			for !s.isStopped() {
				s.runViewer(i)
			}
		})
	}
	<-time.After(length)
	s.mu.Lock()
	for _, e := range s.clients {
		e.mu.Lock()
		e.strict = false
		e.mu.Unlock()
	}
	s.mu.Unlock()
	if err := s.plane.Close(); err != nil {
		s.t.Error(err)
	}
	closed()
	// Keep writing after Close.
	for range 5 {
		for _, track := range s.tracks {
			track.write()
		}
	}
	close(s.stopped)
	actors.Wait()
	st := s.plane.Stats()
	packets, again := 0, 0
	for _, e := range s.clients {
		e.mu.Lock()
		packets, again = packets+e.packets, again+e.again
		e.mu.Unlock()
	}
	s.t.Logf("%d viewers were sent %d packets, %d identical ones; the plane: %+v", len(s.clients), packets, again, st)
	if packets == 0 || again == 0 || st.Retransmitted == 0 || st.Viewers != 0 {
		s.t.Error("the run did not exercise sending, retransmission and cleanup")
	}
}

// runViewer runs one viewer from start to stop.
func (s *stress) runViewer(i int) {
	e := s.newStressClient(i)
	s.mu.Lock()
	s.clients = append(s.clients, e)
	s.mu.Unlock()
	v := s.plane.NewViewer(ViewerConfig{CNAME: "stress", Streams: defaultStreams()})
	bound := map[*Stream]*stressTrack{}
	bind := func(kind string, track *stressTrack) {
		out := v.Stream(kind)
		if from := bound[out]; from != nil && (from != track || mrand.N(2) == 0) { // a replay stays attached
			from.detach(out)
		}
		f := audioFormat
		if kind == "video" {
			f = videoFormat
			if i%2 == 0 {
				f = plainFormat
			}
		}
		track.attach(out, f, mrand.N(2) == 0)
		bound[out] = track
	}
	strict := i%3 == 0 // never changes source
	e.mu.Lock()
	e.strict = strict
	e.mu.Unlock()
	if strict || mrand.N(2) == 0 {
		bind("audio", s.tracks[0])
		bind("video", s.tracks[1+mrand.N(3)])
	}
	if err := v.Start(e.keys, e.addrs[0]); err != nil && !errors.Is(err, ErrClosed) {
		s.t.Error(err)
	}
	if !strict {
		bind("audio", s.tracks[0])
		bind("video", s.tracks[1+mrand.N(3)])
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for n := 0; n < 400 && !s.isStopped(); n++ {
		switch mrand.N(40) {
		case 0:
			if strict {
				break
			}
			bind("video", s.tracks[1+mrand.N(3)])
		case 1:
			v.MoveFrom(netip.Addr{}, e.addrs[mrand.N(2)])
		case 2:
			v.RequestKeyframe()
		case 3:
			_ = v.Stats()
		case 4, 5, 6:
			if b := e.nack(); b != nil {
				_ = v.HandleRTCP(b) // refused when it has been stopped
			}
		}
		<-tick.C
	}
	e.mu.Lock()
	e.strict = false
	e.mu.Unlock()
	if mrand.N(2) == 0 {
		v.Stop() // with its streams bound
	}
	for out, track := range maps.Clone(bound) {
		track.detach(out)
	}
	v.Stop()
}
