package gatewaytest

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Player simulates a browser that receives the video of FakeEncoders. It sends NACKs
// and reports, and shows a frame once the frame and its dependencies are complete. It
// has no transport and no clock.
type Player struct {
	SSRC        uint32 // of the video; any other SSRC is treated as its RTX stream
	TransportID uint8  // ID of the transport-cc extension; 0 sends only receiver reports

	mu             sync.Mutex // guards the fields below
	arrivals       *twcc.Recorder
	packets        map[int64]*rtp.Packet // not shown yet, by number
	missing        map[int64]int         // remaining NACK attempts per packet
	next, newest   int64
	received, lost int // since the last receiver report
	ticks, stuck   int
	shown          []Shown
}

// Shown is a frame that could be decoded.
type Shown struct {
	At            time.Time
	Number, Layer int
	Timestamp     uint32
}

// PlayerTick is the interval at which Tick must be called.
const PlayerTick = 100 * time.Millisecond

// Receive processes a packet and returns the RTCP to send at once.
func (p *Player) Receive(packet *rtp.Packet, now time.Time) []rtcp.Packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	seq := packet.SequenceNumber
	if p.arrivals == nil {
		p.arrivals, p.packets, p.missing, p.newest = twcc.NewRecorder(1), map[int64]*rtp.Packet{}, map[int64]int{}, 1<<16+int64(seq)-1
	}
	if number := packet.GetExtension(p.TransportID); len(number) == 2 {
		p.arrivals.Record(p.SSRC, binary.BigEndian.Uint16(number), now.UnixMicro()%1e12)
	}
	if packet.SSRC != p.SSRC {
		if len(packet.Payload) <= 2 {
			return nil // padding
		}
		seq, packet.Payload = binary.BigEndian.Uint16(packet.Payload), packet.Payload[2:]
	}
	n := p.newest + int64(int16(seq-uint16(p.newest)))
	var lost []int64
	for gap := p.newest + 1; gap < n; gap++ {
		p.missing[gap], lost = 10, append(lost, gap)
	}
	if n > p.newest {
		p.newest, p.received, p.lost = n, p.received+1, p.lost+len(lost)
	}
	delete(p.missing, n)
	if n >= p.next {
		p.packets[n] = packet
		p.decode(n, now)
	}
	return p.nack(lost)
}

// decode shows the frames that packet n completes.
func (p *Player) decode(n int64, now time.Time) {
	for p.packets[n-1] != nil && p.packets[n-1].Timestamp == p.packets[n].Timestamp {
		n--
	}
	if n != p.next && !bitstream.StartsKeyframe(bitstream.VP8, p.packets[n].Payload) {
		return
	}
	for ; p.packets[n] != nil; n++ {
		if last := p.packets[n]; last.Marker {
			number, layer := LayerOf(last)
			p.shown, p.next, p.stuck = append(p.shown, Shown{now, number, layer, last.Timestamp}), n+1, 0
		}
	}
	maps.DeleteFunc(p.packets, func(n int64, _ *rtp.Packet) bool { return n < p.next })
}

func (p *Player) nack(numbers []int64) []rtcp.Packet {
	var seqs []uint16
	for _, n := range numbers[:min(len(numbers), 1000)] {
		seqs = append(seqs, uint16(n))
	}
	if seqs == nil {
		return nil
	}
	return []rtcp.Packet{&rtcp.TransportLayerNack{SenderSSRC: 1, MediaSSRC: p.SSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(seqs)}}
}

// Tick returns the periodic RTCP to send.
func (p *Player) Tick() []rtcp.Packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.arrivals == nil {
		return nil
	}
	for n := range p.missing {
		p.missing[n]--
		if p.missing[n] == 0 || n < p.next {
			delete(p.missing, n)
		}
	}
	out := append(p.arrivals.BuildFeedbackPacket(), p.nack(slices.Sorted(maps.Keys(p.missing)))...)
	p.stuck++
	if p.stuck%30 == 0 {
		out = append(out, &rtcp.PictureLossIndication{SenderSSRC: 1, MediaSSRC: p.SSRC})
	}
	p.ticks++
	if p.ticks%10 == 0 {
		report := rtcp.ReceptionReport{SSRC: p.SSRC, FractionLost: uint8(255 * p.lost / max(1, p.lost+p.received)), LastSequenceNumber: uint32(p.newest)}
		out, p.received, p.lost = append(out, &rtcp.ReceiverReport{SSRC: 1, Reports: []rtcp.ReceptionReport{report}}), 0, 0
	}
	return out
}

// Seen returns the frames shown between from and to.
func (p *Player) Seen(from, to time.Time) Viewing {
	p.mu.Lock()
	defer p.mu.Unlock()
	return NewViewing(p.shown, from, to)
}

// Viewing holds the frames shown during a period.
type Viewing struct {
	From, To time.Time
	Frames   []Shown
}

// NewViewing selects the frames shown between from and to.
func NewViewing(all []Shown, from, to time.Time) Viewing {
	return Viewing{from, to, slices.DeleteFunc(slices.Clone(all), func(f Shown) bool { return f.At.Before(from) || f.At.After(to) })}
}

// Until returns the time until a layer was first shown, or an hour if it never was.
func (v Viewing) Until(layer int) time.Duration {
	if i := slices.IndexFunc(v.Frames, func(f Shown) bool { return f.Layer == layer }); i >= 0 {
		return v.Frames[i].At.Sub(v.From).Round(time.Millisecond)
	}
	return time.Hour
}

// Freeze returns the longest time without a new frame.
func (v Viewing) Freeze() (longest time.Duration) {
	last := v.From
	for _, f := range v.Frames {
		longest, last = max(longest, f.At.Sub(last)), f.At
	}
	return max(longest, v.To.Sub(last)).Round(time.Millisecond)
}

// Layers returns the sequence of layers shown.
func (v Viewing) Layers() (layers []int) {
	for _, f := range v.Frames {
		layers = append(layers, f.Layer)
	}
	return slices.Compact(layers)
}

// Quality returns the time-weighted mean of the layer shown, counting 1 for the lowest,
// 2 for the next and so on. A frame counts until the next one, but for at most 200 ms;
// after that the video is frozen and counts 0.
func (v Viewing) Quality() (mean float64) {
	for i := 1; i < len(v.Frames); i++ {
		f := v.Frames[i-1]
		mean += float64(f.Layer+1) * min(v.Frames[i].At.Sub(f.At), 200*time.Millisecond).Seconds()
	}
	return mean / v.To.Sub(v.From).Seconds()
}
