package recordingtest

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// Sink receives the packets and sender reports of a Sender.
type Sink interface {
	Packet(p *rtp.Packet)
	Report(ntp uint64, timestamp uint32)
}

// Never is the value of Sender.Reports that disables sender reports.
const Never = time.Duration(math.MaxInt64)

// Sender sends a clip in real time, with a sender report each second. Sequence numbers
// and timestamps wrap within its first second. Times are capture times, relative to an
// epoch that all senders of a publisher share.
type Sender struct {
	Clip     *Clip
	RID      string
	From, To time.Duration // a zero To means until it is stopped
	Late     time.Duration // delay from capture to sending
	Drift    float64       // relative error of the RTP clock, such as 100e-6
	Reports  time.Duration // time at which sender reports begin

	// Edit may change each frame before it is sent.
	Edit func(at time.Duration, f *Frame)
	// OnRequest is called by the code that runs the Sender on a keyframe request. It
	// may be nil.
	OnRequest func()

	sent atomic.Int64
}

// Frame is a frame that a Sender is about to send.
type Frame struct {
	N      int             // index in the clip
	Data   []byte          // nil skips the frame
	Offset uint32          // added to its timestamp, and to that of its report
	Skip   uint16          // number of sequence numbers to skip before the frame
	Color  bitstream.Color // for the color-space extension; zero sends none
	// Network may lose, repeat and reorder its packets.
	Network func([]*rtp.Packet) []*rtp.Packet
}

// Sent returns the number of frames sent.
func (s *Sender) Sent() int { return int(s.sent.Load()) }

// Run sends until To or until ctx is done. It catches up if the machine falls behind.
func (s *Sender) Run(ctx context.Context, epoch time.Time, to Sink) {
	rate, perSecond := s.Clip.Codec.ClockRate, time.Duration(len(s.Clip.Frames))
	stamp := func(at time.Duration) uint32 {
		return uint32(int64(math.Round((at-s.From).Seconds()*(1+s.Drift)*float64(rate)))) - rate/2
	}
	// The NTP time need not be the time of day. Its middle 32 bits are, because pion's NACK responder
	// derives the RTT from them, and repeats a retransmission only after that time.
	origin := rtptime.NTP(epoch) % (1 << 48)
	payloader, sequence := s.Clip.payloader(), uint16(math.MaxUint16-20)
	for n := s.From * perSecond / time.Second; s.To == 0 || n*time.Second/perSecond < s.To; n++ {
		at := n * time.Second / perSecond
		select {
		case <-time.After(time.Until(epoch.Add(at + s.Late))):
		case <-ctx.Done():
			return
		}
		f := Frame{N: int(n % perSecond), Data: s.Clip.Frames[n%perSecond]}
		if f.N == 0 {
			f.Color = s.Clip.Color
		}
		if s.Edit != nil {
			s.Edit(at, &f)
		}
		sequence += f.Skip
		if f.Data != nil {
			var packets []*rtp.Packet
			payloads := payloader.Payload(1200, f.Data)
			for i, b := range payloads {
				sequence++
				packets = append(packets, &rtp.Packet{
					Payload: b,
					Version: 2, PayloadType: 96, SequenceNumber: sequence, Timestamp: stamp(at) + f.Offset, Marker: i == len(payloads)-1,
				})
			}
			if f.Color != (bitstream.Color{}) {
				_ = packets[len(packets)-1].SetExtension(ColorID, f.Color.Append(nil)) // the ID and size are valid
			}
			if f.Network != nil {
				packets = f.Network(packets)
			}
			for _, p := range packets {
				to.Packet(p)
			}
			s.sent.Add(1)
		}
		if f.N == 5 && at >= s.Reports {
			now := time.Since(epoch)
			to.Report(origin+uint64(rtptime.Ticks(now, rtptime.NTPRate)), stamp(now)+f.Offset)
		}
	}
}
