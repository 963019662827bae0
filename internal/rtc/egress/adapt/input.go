package adapt

import "time"

// Rung is one available rate of a publication's video.
type Rung struct {
	ID   uint64 `json:"id"` // nonzero and stable while the rung exists
	Rate int64  `json:"rate"`
}

// Input holds the feedback since the previous Input. The caller must supply one about
// every second, even if it has only the time and the ladder.
type Input struct {
	Now    time.Duration `json:"now"`              // on the sender's clock
	Ladder []Rung        `json:"ladder"`           // available rungs, best first; not retained
	Pinned bool          `json:"pinned,omitempty"` // the viewer explicitly selected the first rung
	Start  Start         `json:"start,omitzero"`   // only in the first Input

	// Only for a Budget.
	Priority int   `json:"priority,omitempty"` // 0 to MaxPriority; higher comes first
	Audio    int64 `json:"audio,omitempty"`    // the rate of all audio on the link

	Transport Transport `json:"transport,omitzero"`
	REMB      int64     `json:"remb,omitempty"` // the viewer's own estimate; 0 if none arrived
	Reported  bool      `json:"reported,omitempty"`
	Loss      int64     `json:"loss,omitempty"` // of that receiver report, in thousandths
}

// Start is what an earlier session has learned about the viewer's link.
type Start struct {
	Rung     Rung  `json:"rung,omitzero"` // the rung that the link carries; zero means the best
	Estimate int64 `json:"estimate"`      // 0 if unknown
}

// Choice returns the video that the viewer starts with.
func (s Start) Choice() Choice {
	if s.Rung.ID == 0 {
		return Choice{}
	}
	return Choice{Limited: true, Rung: s.Rung, Cause: Congestion}
}

// Transport summarizes transport-wide feedback.
type Transport struct {
	All   Span  `json:"all"`
	Probe Span  `json:"probe,omitzero"` // the packets of All that were sent during the last Probe
	Lost  int64 `json:"lost,omitempty"` // packets
	// Jitter is by how much packets have recently overtaken each other.
	Jitter time.Duration `json:"jitter,omitempty"`
	// Capacity is the rate for video that the spacing of packets suggests, or 0. It is only a hint.
	Capacity int64 `json:"capacity,omitempty"`
	// CapacityAge is the time since the last sample for Capacity.
	CapacityAge time.Duration `json:"capacity_age,omitempty"`
}

// Span summarizes a set of received packets. Arrival times are on the viewer's clock.
type Span struct {
	Packets      int64         `json:"packets"`
	Bytes        int64         `json:"bytes"`
	FirstBytes   int64         `json:"first_bytes"`
	FirstSent    time.Duration `json:"first_sent"`
	LastSent     time.Duration `json:"last_sent"`
	FirstArrived time.Duration `json:"first_arrived"`
	LastArrived  time.Duration `json:"last_arrived"`
	Delay        time.Duration `json:"delay"` // minimum of arrival time minus send time
}

// Add adds the next packet to the span.
func (s *Span) Add(sent, arrived time.Duration, bytes int64) {
	s.join(&Span{1, bytes, bytes, sent, sent, arrived, arrived, arrived - sent})
}

func (s *Span) join(next *Span) {
	switch {
	case next.Packets == 0:
	case s.Packets == 0:
		*s = *next
	default:
		s.Packets, s.Bytes, s.Delay = s.Packets+next.Packets, s.Bytes+next.Bytes, min(s.Delay, next.Delay)
		s.LastSent, s.LastArrived = max(s.LastSent, next.LastSent), max(s.LastArrived, next.LastArrived)
	}
}

// Cause is the reason why a Controller changed the rung.
type Cause string

// Values of Cause.
const (
	Congestion Cause = "congestion" // a queue grew, or the viewer's own estimate fell
	Loss       Cause = "loss"       // loss was too high to be random
	Recovered  Cause = "recovered"  // the link carries more again
)

// Feedback is the kind of feedback that an estimate is based on.
type Feedback string

// The kinds of feedback, the best first.
const (
	TransportCC Feedback = "transport-cc"
	REMB        Feedback = "remb"
	Reports     Feedback = "reports"
)

// Choice is the video that the viewer should receive. The zero value means the best
// rung.
type Choice struct {
	Limited bool `json:"limited,omitempty"` // Rung applies
	Rung    Rung `json:"rung,omitzero"`     // as of when it was chosen; zero means no video
	// Urgent is set if the link is overflowing. Video above Rung must stop immediately
	// rather than at the next keyframe.
	Urgent bool  `json:"urgent,omitempty"`
	Cause  Cause `json:"cause,omitempty"`
}

// Paused reports whether the viewer should receive only audio.
func (c Choice) Paused() bool { return c.Limited && c.Rung.ID == 0 }

// Probe is a period during which padding brings the video up to Rate.
type Probe struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
	Rate int64         `json:"rate"`
}

// Decision is the output of a Controller. It applies until the next one.
type Decision struct {
	Choice
	Estimate int64    `json:"estimate"` // 0 if unknown
	Feedback Feedback `json:"feedback"`
	Probe    Probe    `json:"probe,omitzero"`
	// Pace is the rate at which to send keyframes on a constrained link, or 0.
	Pace int64 `json:"pace,omitempty"`
	// Lossy is set if the link loses packets despite spare capacity.
	Lossy bool `json:"lossy,omitempty"`
	// Clear is when an overflowing queue will have drained. A keyframe sent earlier
	// would be lost.
	Clear time.Duration `json:"clear,omitempty"`
	// Queue is the delay of the link's standing queue, or 0. A retransmission takes that much
	// longer to arrive.
	Queue time.Duration `json:"queue,omitempty"`
}

// rateOf returns the rate in bit/s of bytes sent in d.
func rateOf(bytes int64, d time.Duration) int64 { return bytes * 8e6 / max(d.Microseconds(), 1000) }

func percent(n, p int64) int64 { return n * p / 100 }
