package egress

import (
	"bytes"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	videoSSRC, videoRTX = 0x11111111, 0x22222222
	audioSSRC           = 0x33333333
)

var viewerAddr = netip.MustParseAddrPort("192.0.2.1:5000")

// defaultStreams are an audio and a video section as a browser offers them.
func defaultStreams() []StreamConfig {
	return []StreamConfig{
		{Kind: "audio", MID: "0", SSRC: audioSSRC, Extensions: map[packet.ExtensionKind]uint8{packet.ExtensionMID: 4, packet.ExtensionAudioLevel: 1}},
		{Kind: "video", MID: "1", SSRC: videoSSRC, RTXSSRC: videoRTX, Extensions: map[packet.ExtensionKind]uint8{
			packet.ExtensionMID: 4, packet.ExtensionTransportCC: 3, packet.ExtensionOrientation: 13, packet.ExtensionColorSpace: 12,
		}},
	}
}

var (
	videoFormat = packet.Format{PayloadType: 96, RTXPayloadType: 97, ClockRate: 90000, NACK: true}
	plainFormat = packet.Format{PayloadType: 102, ClockRate: 90000, NACK: true}
	audioFormat = packet.Format{PayloadType: 111, ClockRate: 48000, NACK: true}
)

// clientDatagram is one datagram as the client sees it.
type clientDatagram struct {
	at         time.Time
	to         netip.AddrPort
	rtp        *rtp.Packet // nil: RTCP
	rtcp       []rtcp.Packet
	ciphertext []byte
	payload    []byte
}

// fakeClient is the viewer's end of the connection. As a plane's PacketWriter, it
// decrypts datagrams with pion and records them.
type fakeClient struct {
	t     testing.TB
	keys  Keys
	plane *Plane // flushed before the datagrams are inspected

	mu    sync.Mutex
	in    *srtp.Context
	out   *srtp.Context
	got   []clientDatagram
	fail  error
	onRTP func(ciphertext []byte, p *rtp.Packet) // called with mu held
}

func newFakeClient(t testing.TB, profile srtp.ProtectionProfile) *fakeClient {
	t.Helper()
	f := &fakeClient{t: t, keys: testKeys(t, profile)}
	var err error
	// Disable replay protection, so that the tests see reused indexes.
	f.in, err = srtp.CreateContext(f.keys.LocalKey, f.keys.LocalSalt, profile)
	if err != nil {
		t.Fatal(err)
	}
	f.out, err = srtp.CreateContext(f.keys.RemoteKey, f.keys.RemoteSalt, profile)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fakeClient) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fail != nil {
		return 0, f.fail
	}
	r := clientDatagram{at: time.Now(), to: to, ciphertext: bytes.Clone(b)}
	if b[1] >= 192 && b[1] < 224 {
		plain, err := f.in.DecryptRTCP(nil, b, nil)
		if err == nil {
			r.rtcp, err = rtcp.Unmarshal(plain)
		}
		if err != nil {
			f.t.Errorf("RTCP does not decrypt: %v", err)
		}
	} else {
		plain, err := f.in.DecryptRTP(nil, b, nil)
		if err != nil {
			f.t.Errorf("RTP does not decrypt: %v", err)
			return len(b), nil
		}
		r.rtp = &rtp.Packet{}
		if err := r.rtp.Unmarshal(plain); err != nil {
			f.t.Errorf("RTP does not parse: %v", err)
		}
		r.payload = r.rtp.Payload
		if f.onRTP != nil {
			f.onRTP(b, r.rtp)
		}
	}
	f.got = append(f.got, r)
	return len(b), nil
}

// take returns the datagrams received since the last call.
func (f *fakeClient) take() []clientDatagram {
	f.flushAll()
	f.mu.Lock()
	defer f.mu.Unlock()
	got := f.got
	f.got = nil
	return got
}

// flushAll makes the plane send all queued packets.
func (f *fakeClient) flushAll() {
	if f.plane != nil {
		f.plane.flushAll()
	}
}

// flushAll synchronously sends all packets queued in the shards.
func (p *Plane) flushAll() {
	for _, sh := range p.shards {
		sh.owner.Lock()
		sh.mu.Lock()
		sh.adopt(time.Now())
		sh.mu.Unlock()
		sh.releaseHeld(time.Now().Add(time.Hour))
		for sh.scheduler.hasWaiting() || len(sh.partial.streams) > 0 {
			sh.releasePartial(sh.partial.since.Add(spreadTick))
			sh.serve(priorityAudio, time.Now())
			sh.serve(priorityVideo, time.Now())
		}
		sh.out.flush()
		sh.owner.Unlock()
	}
}

// paceNow runs one pacer tick on every shard.
func (p *Plane) paceNow(now time.Time) {
	p.flushAll()
	for _, sh := range p.shards {
		sh.owner.Lock()
		for sh.pace(now); sh.paceNext > 0; {
			sh.pace(now)
		}
		sh.out.flush()
		sh.owner.Unlock()
	}
}

// paceNow runs one pacer tick for the stream.
func (s *Stream) paceNow() {
	out := s.viewer.plane.borrowBatch(s.viewer)
	defer s.viewer.plane.returnBatch(out)
	s.pace(out, time.Now())
}

// reportNow sends the reports of a viewer.
func (v *Viewer) reportNow(now time.Time) {
	v.plane.flushAll()
	out := v.plane.borrowBatch(v)
	defer v.plane.returnBatch(out)
	v.report(out, now)
}

// takeRTPAsSent is like take but returns only the RTP packets of ssrc.
func (f *fakeClient) takeRTPAsSent(ssrc uint32) []*rtp.Packet {
	var out []*rtp.Packet
	for _, r := range f.take() {
		if r.rtp != nil && r.rtp.SSRC == ssrc {
			out = append(out, r.rtp)
		}
	}
	return out
}

// takeRTP is like takeRTPAsSent but sorts by sequence number. Bind sends with another batch
// than the shard, and either may be flushed first.
func (f *fakeClient) takeRTP(ssrc uint32) []*rtp.Packet {
	out := f.takeRTPAsSent(ssrc)
	slices.SortStableFunc(out, func(a, b *rtp.Packet) int { return int(int16(a.SequenceNumber - b.SequenceNumber)) })
	return out
}

// encrypt returns an SRTCP datagram from the viewer.
func (f *fakeClient) encrypt(packets ...rtcp.Packet) []byte {
	f.t.Helper()
	raw, err := rtcp.Marshal(packets)
	if err != nil {
		f.t.Fatal(err)
	}
	return f.encryptRaw(raw)
}

func (f *fakeClient) encryptRaw(raw []byte) []byte {
	f.t.Helper()
	f.flushAll()
	f.mu.Lock()
	defer f.mu.Unlock()
	ciphertext, err := f.out.EncryptRTCP(nil, raw, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	return ciphertext
}

// nack sends a NACK and fails the test if it is rejected.
func (f *fakeClient) nack(v *Viewer, ssrc uint32, seqs ...uint16) {
	f.t.Helper()
	err := v.HandleRTCP(f.encrypt(&rtcp.TransportLayerNack{
		SenderSSRC: 1, MediaSSRC: ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(seqs),
	}))
	if err != nil {
		f.t.Fatalf("NACK refused: %v", err)
	}
}

// track is a fake Source.
type track struct {
	mu        sync.Mutex
	ring      map[uint64]*packet.Packet
	keyframes int
	clockRate int
	silent    bool // the clock is not known
	publisher int
	delay     time.Duration // of every packet
	epoch     time.Time
}

func newTrack(clockRate int) *track {
	return &track{ring: map[uint64]*packet.Packet{}, clockRate: clockRate, epoch: time.Now()}
}

func (t *track) Packet(seq uint64) *packet.Packet {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ring[seq]
}

func (t *track) Clock(now time.Time) (uint32, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return uint32(int64(now.Sub(t.epoch).Seconds() * float64(t.clockRate))), !t.silent
}

func (t *track) Expected(now time.Time) (uint32, bool) {
	at, ok := t.Clock(now)
	return at - uint32(t.delay.Seconds()*float64(t.clockRate)), ok
}

func (t *track) Timeline() any { return t.publisher }

func (t *track) RequestKeyframe() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keyframes++
}

func (t *track) keyframeRequests() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keyframes
}

// packet returns a new packet and stores it for retransmission.
func (t *track) packet(seq uint64, ts uint32, payload string) *packet.Packet {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &packet.Packet{Seq: seq, Timestamp: ts, Payload: []byte(payload), Arrived: time.Now()}
	t.ring[seq] = p
	return p
}

// key is like packet but marks the start of a keyframe.
func (t *track) key(seq uint64, ts uint32, payload string) *packet.Packet {
	p := t.packet(seq, ts, payload)
	p.Key = true
	return p
}

// start returns a plane with one started viewer. Both are closed when the test ends.
func start(t testing.TB, profile srtp.ProtectionProfile, streams []StreamConfig) (*Plane, *Viewer, *fakeClient) {
	t.Helper()
	client := newFakeClient(t, profile)
	plane := NewPlane(slog.New(slog.DiscardHandler), client)
	client.plane = plane
	t.Cleanup(func() { _ = plane.Close() })
	v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: streams})
	if err := v.Start(client.keys, viewerAddr); err != nil {
		t.Fatal(err)
	}
	return plane, v, client
}

const gcm = srtp.ProtectionProfileAeadAes128Gcm

// base is a sequence number whose low 16 bits are about to wrap.
const base = uint64(2<<16 - 3)

// inSequence checks that packets have consecutive sequence numbers.
func inSequence(t *testing.T, packets []*rtp.Packet) {
	t.Helper()
	for i := 1; i < len(packets); i++ {
		if got, want := packets[i].SequenceNumber, packets[i-1].SequenceNumber+1; got != want {
			t.Fatalf("packet %d: got sequence number %d, want %d", i, got, want)
		}
	}
}

var errBroken = errors.New("broken")
