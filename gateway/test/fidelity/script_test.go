package fidelity

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const frameInterval = 40 * time.Millisecond

// frame is a frame that the encoder sends.
type frame struct {
	kind       kind
	n          int           // counts the frames of its track in decoding order
	pts, dts   time.Duration // by a correct clock
	connection int           // 1 after a reconnect
	key        bool
	rate       int      // of the RTP clock and of audio, in Hz
	units      [][]byte // parameter sets, if any, and then the picture or the audio
}

func (f *frame) body() []byte { return f.units[len(f.units)-1] }

// script is a scenario with its frames.
type script struct {
	scenario
	tracks      [2][]*frame
	connections [][]*frame    // in the order of sending
	rejoined    time.Duration // the time of the first keyframe that a camera has sent to its second client
	joining     *frame        // the first picture that it has sent to that client
}

func newScript(of scenario) *script {
	s := &script{scenario: of}
	if s.incident == reconnect {
		s.addConnection(0, s.at)
		s.addConnection(s.at+s.lasts, s.length)
	} else {
		s.addConnection(0, s.length)
	}
	return s
}

func (s *script) addConnection(from, to time.Duration) {
	s.connections = append(s.connections, nil)
	s.addVideo(from, to)
	s.addAudio(from, to)
	slices.SortStableFunc(s.connections[len(s.connections)-1], func(a, b *frame) int { return cmp.Compare(a.dts, b.dts) })
}

func (s *script) add(f frame) *frame {
	f.n, f.connection = len(s.tracks[f.kind]), len(s.connections)-1
	s.tracks[f.kind] = append(s.tracks[f.kind], &f)
	s.connections[f.connection] = append(s.connections[f.connection], &f)
	return &f
}

func (s *script) addVideo(from, to time.Duration) {
	r := rand.New(rand.NewPCG(s.seed, 1))
	for at, previous := from, from-frameInterval; at < to; {
		times, resized := []time.Duration{previous}, s.hasChanged(video, resizes, at)
		for end := min(at+s.gop, to); at < end && resized == s.hasChanged(video, resizes, at); {
			times, previous = append(times, at), at
			at += s.slow.intervalAt(at)
			if s.variableRate {
				at += pick[time.Duration](r, -20, -7, 0, 0, 0, 10, 27, 60, 160) * time.Millisecond
			}
		}
		s.addGOP(times, resized)
	}
}

// addGOP takes the time of the previous picture, followed by those of its own.
func (s *script) addGOP(times []time.Duration, resized bool) {
	count := len(times) - 1
	for i := range count {
		p, dts := picture{position: i, resized: resized, mayReorder: s.bFrames}, times[i+1]
		if s.bFrames {
			dts = times[i]
			if i > 0 && (i+2)/3*3 < count { // I P B B
				p.position, p.isB = i+[]int{-1, 2, -1}[i%3], i%3 != 1
			}
		}
		if s.pyramid {
			p.position, p.isB, dts = i, false, times[max(i-1, 0)]
			if i == 0 {
				dts -= s.slow.intervalAt(dts)
			} else if (i+3)/4*4 < count { // I P B b b
				p.position, p.isB = i+[]int{-1, 3, 0, -2}[i%4], i%4 != 1
			}
		}
		f := s.add(frame{kind: video, pts: times[p.position+1], dts: dts, key: i == 0, rate: 90000})
		f.units = p.encode(s.codec[video], markOf(f))
	}
}

func (s *script) addAudio(from, to time.Duration) {
	from = max(from, s.beginning(audio))
	for at := from; s.codec[audio] != "" && at < to && !s.hasChanged(audio, endsEarly, at); {
		if s.incident == halt && at >= s.at && at < s.at+s.lasts {
			at += s.lasts
		}
		f := s.add(frame{kind: audio, pts: at, dts: at, key: true, rate: s.audioRate(at)})
		f.units = [][]byte{encodeAudio(s.codec[audio], markOf(f))}
		if s.codec[audio] == frames.AAC {
			at += rtptime.Duration(aac.FrameLength, int64(f.rate))
		} else {
			at += 20 * time.Millisecond
		}
	}
}

func (s *script) beginning(k kind) time.Duration {
	if s.change[k] == beginsLate {
		return s.changeAt[k]
	}
	return 0
}

func (s *script) audioRate(at time.Duration) int {
	switch {
	case isG711(s.codec[audio]):
		return 8000
	case s.hasChanged(audio, changesRate, at):
		return 44100
	}
	return 48000
}

// timestamp returns what the clock of a frame's track shows at a time, in a field of some bits.
func (s *script) timestamp(f *frame, at time.Duration, rate, bits int) int64 {
	if f.kind == s.track {
		at += time.Duration(float64(at-s.beginning(f.kind)) * s.clockError)
	}
	if s.incident == halt && f.kind == audio && f.pts >= s.at {
		at -= s.lasts
	}
	zero := s.connections[f.connection][0].dts - time.Second
	if s.incident == wrap {
		zero = s.at
	}
	return rtptime.NearestTicks(at-zero, int64(rate)) & (1<<bits - 1)
}

// keyframesAround returns the times of the last keyframe before a time and of the next one.
func (s *script) keyframesAround(at time.Duration) (before, after time.Duration) {
	for _, f := range s.tracks[video] {
		if f.key && f.pts >= at {
			return before, f.pts
		} else if f.key {
			before = f.pts
		}
	}
	return before, s.length
}
