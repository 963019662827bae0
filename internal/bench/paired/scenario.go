package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A load holds the parameters of a generator run.
type load struct {
	viewers     []int         // per step; viewers stay for the next step
	rooms       int           // each with that many viewers; 0: one
	call        int           // participants of each room, instead of viewers; 0: no call
	bitrate     int           // of the video; 0: 2.5 Mbit/s
	frameRate   int           // 0: 30
	noAudio     bool          // the publishers send only video
	plain       bool          // the viewers send no transport feedback and no NACKs
	loss        int           // percent of the packets, discarded by each viewer
	sample      int           // one viewer in sample measures latency; 0: one in ten
	link        string        // rate of a shaped link, as tc writes it; "": unlimited
	coreShare   float64       // if not 0, viewers is scaled until the other side uses that share of its core
	smallRoom   bool          // a room of two viewers runs beside it; needs ramp
	extraSettle time.Duration // added to both pauses before the measurement
	profiles    string        // SRTP profiles in the viewers' order; "": as browsers offer them
	spacing     time.Duration // between the packets of a frame; 0: back to back
	atOnce      bool          // all viewers join at the same time
	ramp        float64       // joins per second; 0 means unlimited
	frequentGC  bool          // the server keeps its garbage below a tenth of its heap
}

// A scenario is a load on one or both servers and the measures taken from it.
type scenario struct {
	name    string
	title   string
	load    load
	against side // the server to compare with; "": none
	brief   bool // also runs without -full
	short   bool // measures only joins, so a one-second window is enough
	// together runs this tree and the base at the same time instead of in turn.
	together bool
	rows     []measure
}

// A measure is one figure of a scenario with its target.
type measure struct {
	what   string
	unit   string
	format string
	of     func(figures) float64
	target target
}

// A target is a limit that a figure must meet. The zero target is always met.
type target struct {
	kind  targetKind
	limit float64
}

type targetKind int

const (
	none targetKind = iota
	atMost
	atLeast
	ratioAtMost  // of ours to theirs
	ratioAtLeast // of ours to theirs
)

// isRatio reports whether the target applies to the ratio.
func (b target) isRatio() bool { return b.kind == ratioAtMost || b.kind == ratioAtLeast }

// met reports whether Sluice's value, or its ratio to the other side's, meets the target.
func (b target) met(value, ratio float64) bool {
	switch b.kind {
	case atMost:
		return value <= b.limit
	case atLeast:
		return value >= b.limit
	case ratioAtMost:
		return ratio <= b.limit
	case ratioAtLeast:
		return ratio >= b.limit
	default:
		return true
	}
}

func (b target) String() string {
	switch b.kind {
	case atMost:
		return fmt.Sprintf("≤ %g", b.limit)
	case atLeast:
		return fmt.Sprintf("≥ %g", b.limit)
	case ratioAtMost:
		return fmt.Sprintf("≤ %gx", b.limit)
	case ratioAtLeast:
		return fmt.Sprintf("≥ %gx", b.limit)
	default:
		return ""
	}
}

// cpu returns the measure of CPU time per packet, which several scenarios share.
func cpu(b target) measure {
	return measure{"CPU per packet", "µs", "%.2f", func(f figures) float64 { return f.MicrosPerPacket }, b}
}

func loss(limit float64) measure {
	return measure{"loss", "%", "%.3f", func(f figures) float64 { return f.LossPercent }, target{atMost, limit}}
}

func memory(b target) measure {
	return measure{"memory per viewer", "KiB", "%.0f", func(f figures) float64 { return f.KiBPerViewer }, b}
}

func notConnected() measure {
	return measure{"viewers not connected", "", "%.0f", func(f figures) float64 { return float64(f.Asked - f.Connected) }, target{atMost, 0}}
}

// scenarios returns all scenarios in the order in which they run.
func scenarios() []scenario {
	return slices.Concat(largeRoomScenarios(), releaseScenarios(), simultaneousScenarios())
}

// cameraBitrate is the video bit rate of a camera or a participant of a call.
const cameraBitrate = 600_000

// releaseScenarios returns the scenarios that compare Sluice with itself.
func releaseScenarios() []scenario {
	// These allow for the noise between two runs of one program.
	sameCost, sameDelay := target{ratioAtMost, 1.15}, target{ratioAtMost, 1.5}
	p50 := measure{"latency p50", "ms", "%.2f", func(f figures) float64 { return f.LatencyP50 }, target{}}
	perRoom := func(b target) measure {
		return measure{"memory per room", "KiB", "%.0f", func(f figures) float64 { return f.KiBPerRoom }, b}
	}
	cores := measure{"cores used", "", "%.3f", func(f figures) float64 { return f.Cores }, target{}}
	p99 := measure{"latency p99", "ms", "%.2f", func(f figures) float64 { return f.LatencyP99 }, target{}}
	return []scenario{
		{
			name: "joins", title: "200 viewers join at once",
			load: load{viewers: []int{200}, atOnce: true}, against: base, brief: true, short: true,
			rows: []measure{
				{"all connected after", "s", "%.3f", func(f figures) float64 { return f.JoinSeconds }, sameDelay},
				{"first keyframe p99", "ms", "%.0f", func(f figures) float64 { return f.KeyframeP99 }, sameDelay},
				notConnected(),
			},
		},
		{
			name: "large", title: "one room of 200 viewers at 2.5 Mbit/s",
			load: load{viewers: []int{200}}, against: base, brief: true,
			rows: []measure{
				cpu(sameCost), cores, memory(target{}), p50,
				{"latency p99", "ms", "%.2f", func(f figures) float64 { return f.LatencyP99 }, sameDelay},
				loss(0), notConnected(),
			},
		},
		{
			name: "lossy", title: "the same viewers lose 3 % of the packets, and report a round trip of 100 ms",
			load: load{viewers: []int{200}, loss: 3, extraSettle: 2 * time.Second}, against: base, brief: true,
			rows: []measure{cpu(target{ratioAtMost, 1.5}), cores, memory(target{}), p99, notConnected()},
		},
		{
			// With the default GOGC, garbage varies by 2 MiB, which is a fifth of what 200 viewers take.
			name: "memory", title: "one room of 600 viewers at 100 kbit/s and 10 frames per second, with little garbage",
			load: load{viewers: []int{600}, bitrate: 100_000, frameRate: 10, ramp: 40, frequentGC: true}, against: base, brief: true,
			rows: []measure{memory(sameCost), cores, notConnected()},
		},
		{
			name: "rooms", title: "30 rooms of two viewers at 600 kbit/s",
			// Memory grows until the buffers for retransmission are full.
			load: load{viewers: []int{2}, rooms: 30, bitrate: cameraBitrate, extraSettle: 7 * time.Second}, against: base, brief: true,
			rows: []measure{cpu(target{}), cores, perRoom(sameCost), p50, p99, loss(0), notConnected()},
		},
		{
			name: "many", title: "300 rooms of two viewers at 100 kbit/s and 10 frames per second without audio, against 30 such rooms",
			load: load{viewers: []int{2}, rooms: 300, bitrate: 100_000, frameRate: 10, noAudio: true, ramp: 40}, against: fewerRooms,
			rows: []measure{cpu(target{ratioAtMost, 1.1}), cores, perRoom(target{ratioAtMost, 1.1}), p99, loss(0), notConnected()},
		},
		{
			name: "calls", title: "10 calls of four participants at 600 kbit/s",
			load: load{viewers: []int{3}, rooms: 10, call: 4, bitrate: cameraBitrate}, against: base, brief: true,
			rows: []measure{cpu(sameCost), cores, perRoom(sameCost), p99, loss(0), notConnected()},
		},
		{
			name: "fair", title: "plain viewers of 2.5 Mbit/s that use 60 % of a core, beside a room of two viewers",
			load: load{viewers: []int{200}, coreShare: workingShare, plain: true, ramp: 40, smallRoom: true}, against: base, brief: true,
			rows: []measure{
				{"viewers of the large room", "", "%.0f", func(f figures) float64 { return float64(f.Connected) }, target{}},
				{"p99 of the large room's audio", "ms", "%.2f", func(f figures) float64 { return f.AudioP99 }, sameDelay},
				{"p99 of the small room's video", "ms", "%.2f", func(f figures) float64 { return f.SmallRoomP99 }, sameDelay},
				p99, cpu(sameCost), cores, loss(0), notConnected(),
			},
		},
		{
			name: "shaped", title: "100 viewers of 2.5 Mbit/s on a link of 1 Gbit/s, with the socket buffers of a host without tuning",
			load: load{viewers: []int{100}, link: "1gbit"}, against: base, brief: true,
			rows: []measure{
				{"packets requested again", "%", "%.3f", func(f figures) float64 { return f.RequestedPercent }, target{atMost, 1}},
				loss(0), p99, cpu(sameCost), notConnected(),
			},
		},
	}
}

// simultaneousScenarios returns the scenarios that compare CPU time precisely. Two servers and two
// generators must fit on two slow cores.
func simultaneousScenarios() []scenario {
	measures := []measure{cpu(target{ratioAtMost, 1.08}), notConnected()}
	return []scenario{
		{
			name: "large-together", title: "both servers at once, each with one room of 80 viewers at 2.5 Mbit/s",
			load: load{viewers: []int{80}, ramp: 40}, against: base, brief: true, together: true, rows: measures,
		},
		{
			name: "rooms-together", title: "both servers at once, each with 30 rooms of two viewers at 600 kbit/s",
			load: load{viewers: []int{2}, rooms: 30, bitrate: cameraBitrate, ramp: 40}, against: base, brief: true, together: true, rows: measures,
		},
	}
}

func largeRoomScenarios() []scenario {
	return []scenario{
		{
			name: "browsers", title: "200 viewers of 2.5 Mbit/s that negotiate and send feedback as browsers do",
			load: load{viewers: []int{200}}, against: naive, brief: true,
			rows: []measure{
				cpu(target{}),
				{"viewers per core used", "", "%.0f", func(f figures) float64 { return f.ViewersPerCore }, target{}},
				{"latency p50", "ms", "%.2f", func(f figures) float64 { return f.LatencyP50 }, target{}},
				{"latency p99", "ms", "%.2f", func(f figures) float64 { return f.LatencyP99 }, target{}},
				memory(target{}), loss(0), notConnected(),
			},
		},
		{
			name: "hundred", title: "100 such viewers, which the naive forwarder can also serve on a slow core",
			load: load{viewers: []int{100}}, against: naive, brief: true,
			rows: []measure{
				cpu(target{}),
				{"latency p50", "ms", "%.2f", func(f figures) float64 { return f.LatencyP50 }, target{}},
				{"latency p99", "ms", "%.2f", func(f figures) float64 { return f.LatencyP99 }, target{}},
				loss(0), notConnected(),
			},
		},
		{
			name: "cm", title: "the same viewers offer AES-CM only",
			load: load{viewers: []int{100}, profiles: "cm"}, against: naive, brief: true,
			rows: []measure{cpu(target{ratioAtMost, 0.4}), loss(0)},
		},
		{
			name: "spaced", title: "the packets of a frame come 300 µs apart",
			load: load{viewers: []int{100}, spacing: 300 * time.Microsecond}, against: naive, brief: true,
			rows: []measure{cpu(target{ratioAtMost, 0.4}), loss(0)},
		},
		{
			name: "thousand", title: "1,000 plain viewers of 2.5 Mbit/s on one core",
			load: load{viewers: []int{1000}, plain: true},
			rows: []measure{
				cpu(target{}), loss(0.1), memory(target{atMost, 40}),
				{"latency p99", "ms", "%.2f", func(f figures) float64 { return f.LatencyP99 }, target{}},
				{"cores used by the generator", "", "%.2f", func(f figures) float64 { return f.GeneratorCores }, target{atMost, 0.8}},
				notConnected(),
			},
		},
	}
}

// Names of the measurements that are not ordinary scenarios.
const (
	floorName = "floor" // the cost of encrypting and sending alone
	limitName = "limit" // the admission limit and the behaviour beyond it
)

func names() []string {
	var all []string
	for _, s := range scenarios() {
		all = append(all, s.name)
	}
	return append(all, floorName, limitName)
}

// title returns the table title of a scenario.
func title(name string) string {
	switch name {
	case floorName:
		return "the floor: AES-128-GCM and UDP_SEGMENT alone, the same packets to 200 sockets, one core"
	case limitName:
		return "the server's admission limit, and three times that load"
	}
	for _, s := range scenarios() {
		if s.name == name {
			return s.title
		}
	}
	return name
}

// selection lists the measurements of one invocation.
type selection struct {
	scenarios    []scenario
	floor, limit bool
}

// choose returns the measurements that the options select.
func choose(o options) (selection, error) {
	for _, name := range o.only {
		if !slices.Contains(names(), name) {
			return selection{}, fmt.Errorf("paired: unknown scenario %q; choose from %s", name, strings.Join(names(), ", "))
		}
	}
	wanted := func(name string, brief bool) bool {
		if len(o.only) > 0 {
			return slices.Contains(o.only, name)
		}
		return brief || o.full
	}
	c := selection{floor: wanted(floorName, true), limit: wanted(limitName, false)}
	for _, s := range scenarios() {
		if wanted(s.name, s.brief) {
			c.scenarios = append(c.scenarios, s)
		}
	}
	return c, nil
}
