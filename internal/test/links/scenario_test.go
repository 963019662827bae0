package links

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// scenario is a stream, a viewer's link and player, and the time at which the viewer joins.
type scenario struct {
	seed   uint64
	stream stream
	link   linkFaults
	client client
	join   time.Duration // since the stream began
	watch  time.Duration
}

// client is what a player negotiates.
type client struct {
	name              string
	transportFeedback bool
	playoutDelay      bool
	redundancy        bool // RED and FlexFEC
	withoutNACK       bool
}

var (
	chromium = client{name: "chromium", transportFeedback: true, playoutDelay: true, redundancy: true}
	firefox  = client{name: "firefox", transportFeedback: true, playoutDelay: true}
	minimal  = client{name: "minimal"}
	// gstreamer is webrtcbin by default. With do-nack, it still sends few in its first seconds.
	gstreamer = client{name: "gstreamer", withoutNACK: true}
)

func scenarioOf(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 0x11245))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	duration := func(low, high time.Duration) time.Duration {
		return time.Duration(between(float64(low), float64(high))).Round(ms)
	}
	s := scenario{seed: seed, watch: 30 * second}
	s.stream = stream{rate: between(0.3e6, 8e6), interval: int(between(30, 301)), variation: 0.25}
	s.stream.keyframe = min(between(3, 20), float64(s.stream.interval)/3)
	s.link = linkFaults{rate: s.stream.wireRate() * between(1.15, 10), queue: duration(20*ms, 500*ms), rtt: duration(10*ms, 300*ms)}
	if r.Float64() < 0.5 {
		s.link.loss = between(0.002, 0.1)
	}
	if r.Float64() < 0.25 {
		s.link.burstLoss, s.link.burst = between(0.005, 0.05), duration(20*ms, 150*ms)
	}
	if r.Float64() < 0.2 {
		s.link.stall = periodic{duration(100*ms, 600*ms), duration(3*second, 10*second)}
	}
	if r.Float64() < 0.2 {
		s.link.outage = periodic{duration(500*ms, 4*second), duration(10*second, 20*second)}
	}
	s.client = []client{chromium, chromium, chromium, chromium, firefox, minimal}[r.IntN(6)]
	s.join = (5*second + time.Duration(r.Int64N(int64(s.stream.interval)*int64(frameTime)))).Round(ms)
	return s
}

func (s scenario) String() string {
	l := s.link
	return fmt.Sprintf("%s joins at %v; %.0f kbit/s, a keyframe of %.0f frames every %d; link of %.2f times that, queue %v, round trip %v, "+
		"loss %.1f %%, %.1f %% in bursts of %v, stalls %v, outages %v",
		s.client.name, s.join, s.stream.rate/1000, s.stream.keyframe, s.stream.interval, l.rate/s.stream.wireRate(), l.queue, l.rtt,
		100*l.loss, 100*l.burstLoss, l.burst, l.stall, l.outage)
}
