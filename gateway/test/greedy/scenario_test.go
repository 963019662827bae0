//go:build e2e && linux && !race

package greedy_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// credential is how the caller authenticates.
type credential string

const (
	anonymous credential = "anonymous"
	guest     credential = "guest"      // of one room, which it joins many times
	streamKey credential = "stream key" // of one room
	tenant    credential = "tenant"     // with many rooms
)

// stage is how far the caller's connections get.
type stage string

const (
	handshake  stage = "unfinished handshake"
	admitted   stage = "admitted without media"
	live       stage = "live"
	stalled    stage = "stalled in mid-frame"
	notReading stage = "not reading" // for a publisher, it is the clients of its output that do not read
)

var stages = []stage{handshake, admitted, live, stalled, notReading}

// size is how much the caller asks for. Without limits, the larger ones exceed the node's memory.
type size struct {
	name        string
	connections int // that never become sessions
	inputShare  int // each sends this fraction of the input that the limits allow: 8 for an eighth
	sessions    int
	frames      int // that each publisher sends as fast as the node reads them
	frameBytes  int
	newFormats  bool // the frames are keyframes in real time, each with large and changed parameter sets
}

var (
	manySmall    = size{name: "many small", connections: 8000, inputShare: 8, sessions: 160, frames: 12, frameBytes: 64 << 10}
	fewLarge     = size{name: "few large", connections: 6000, inputShare: 1, sessions: 32, frames: 2, frameBytes: 7500 << 10}
	fast         = size{name: "faster than real time", connections: 6000, inputShare: 1, sessions: 4, frames: 120, frameBytes: 1 << 20}
	largeFormats = size{name: "large formats", sessions: 4, frames: 250, newFormats: true}
)

// scenario is one greedy caller.
type scenario struct {
	credential credential
	way        way
	stage      stage
	size       size
	output     output

	normalByRTMP bool // the normal room's publisher uses RTMP instead of WHIP
}

func (s scenario) String() string {
	return fmt.Sprintf("%s, %s, %s, %s, %s", s.credential, s.way.name, s.stage, s.size.name, s.output.name)
}

// generate returns the scenario of a seed. Consecutive seeds go through all values of a dimension
// before they repeat one, and through all stages of all ways. They use only values that have an effect.
func generate(seed int) (s scenario) {
	var pairs []scenario
	for _, w := range ways() {
		for _, st := range stages {
			if w.drivers[st] != nil {
				pairs = append(pairs, scenario{way: w, stage: st})
			}
		}
	}
	d := &dimensions{random: rand.New(rand.NewPCG(0, 0)), unused: map[string][]int{}}
	for range seed {
		s = next(d, "way and stage", pairs...)
		s.credential, s.normalByRTMP = next(d, "credential of "+s.way.name, s.way.credentials...), next(d, "normal publisher", false, true)
		if s.stage == handshake && s.way.anonymousHandshake {
			s.credential = anonymous
		}
		switch {
		case !s.way.carriesMedia || s.stage == handshake || s.stage == admitted:
			s.size, s.output = next(d, "size of "+s.way.name+string(s.stage), manySmall, fewLarge), noOutput
		case s.stage == notReading:
			s.size, s.output = next(d, "size", manySmall, fewLarge, fast), next(d, "output with clients", hls, destinations, rtspPlayers)
		default:
			s.size, s.output = next(d, "size", manySmall, fewLarge, fast), next(d, "output", noOutput, hls, recording, destinations, rtspPlayers, rungs, mix)
		}
	}
	return s
}

// dimensions remembers the values that each dimension has not had in its current round.
type dimensions struct {
	random *rand.Rand
	unused map[string][]int
}

func next[T any](d *dimensions, name string, values ...T) T {
	unused := d.unused[name]
	if len(unused) == 0 {
		unused = d.random.Perm(len(values))
	}
	d.unused[name] = unused[1:]
	return values[unused[0]]
}

func (s scenario) nodeOptions(t *testing.T) nodeOptions {
	t.Helper()
	o := nodeOptions{tls: s.way.tls, cluster: s.way.setting == "cluster"}
	if s.output.needsFFmpeg {
		o.ffmpeg = testenv.Tool(t, "ffmpeg")
	}
	return o
}
