package fidelity

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const whipProtocol = "whip"

// kind is the index of a track.
type kind int

const video, audio kind = 0, 1

func (k kind) String() string { return [...]string{"video", "audio"}[k] }

// Changes of a track.
const (
	resizes     = "resizes"
	rotates     = "rotates"
	beginsLate  = "begins late"
	endsEarly   = "ends early"
	changesRate = "changes its rate"
)

// Incidents.
const (
	stall      = "stall"
	wrap       = "wrap"
	wrongClock = "wrong clock"
	reconnect  = "reconnect"
	mute       = "mute"
	move       = "move"
	halt       = "halt" // of the audio and its clock
)

// scenario describes a stream. Its times count from the first frame.
type scenario struct {
	seed     uint64
	protocol string
	length   time.Duration
	watched  bool // by live HLS

	codec    [2]string // by kind; "" for no audio
	change   [2]string // "" for none
	changeAt [2]time.Duration

	gop                   time.Duration
	bFrames, variableRate bool
	slow                  slowPeriod
	lookahead             int  // pictures that the encoder holds, and with them the audio
	pyramid               bool // B-frames refer to each other, as in x264
	bursts                bool // all frames wait behind a picture until its own time, as with ffmpeg -re

	firstReport [2]string // what happens to it in WHIP, by kind; "" if it follows the first frame at once

	incident    string // "" for none
	at, lasts   time.Duration
	track       kind          // that is muted or has the wrong clock
	clockError  float64       // such as 0.05 for a fast clock
	settled     time.Duration // when a wrong clock must have been repaired
	burstFactor int           // how much faster than real time the link is after a stall
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// scenarioOf combines only what the protocol can carry.
func scenarioOf(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	between := func(from, to int) time.Duration {
		return time.Duration(1000*from+r.IntN(1000*(to-from))) * time.Millisecond
	}
	s := scenario{seed: seed, protocol: []string{whipProtocol, bridge.RTMP, bridge.SRT, bridge.RTSP}[seed%4]}
	videos, audios := []string{frames.H264, frames.H264, frames.H264, frames.H265}, []string{"", frames.Opus, frames.Opus}
	videoChanges, audioChanges := []string{"", "", resizes}, []string{"", "", "", beginsLate, endsEarly}
	if s.protocol != bridge.SRT {
		videos, audios = append(videos, frames.AV1), append(audios, pick(r, frames.PCMU, frames.PCMA))
	}
	if s.protocol == whipProtocol {
		videoChanges = append(videoChanges, rotates)
	} else {
		audios = append(audios, frames.AAC, frames.AAC, frames.AAC, frames.AAC)
	}
	s.codec = [2]string{pick(r, videos...), pick(r, audios...)}
	if s.codec[audio] == frames.AAC && s.protocol != bridge.RTSP {
		audioChanges = append(audioChanges, changesRate)
	}
	s.change[video], s.changeAt = pick(r, videoChanges...), [2]time.Duration{between(3, 15), between(3, 15)}
	if s.codec[audio] != "" {
		s.change[audio], s.track = pick(r, audioChanges...), pick(r, video, video, audio)
	}
	s.gop = pick[time.Duration](r, 500, 1000, 2000, 2000, 4000, 10_000, 30_000) * time.Millisecond
	s.bFrames, s.variableRate = s.codec[video] != frames.AV1 && r.IntN(3) == 0, r.IntN(4) == 0
	s.length = max(22*time.Second, s.gop+4*time.Second)

	s.incident = pick(r, "", stall, stall, wrap, wrongClock, wrongClock, reconnect, mute, move)
	s.at, s.lasts, s.burstFactor = between(5, 10), between(2, 5), pick(r, 2, 100, 100)
	if s.incident == wrongClock {
		s.clockError, s.settled = pick(r, -0.05, 0.05), 12*time.Second
		if s.change[audio] == beginsLate {
			s.settled += s.changeAt[audio]
		}
		s.length = max(s.length, s.settled+10*time.Second)
	}
	return s
}

func (s scenario) String() string {
	parts := []string{s.protocol, s.codec[video], cmp.Or(s.codec[audio], "no audio"), fmt.Sprint("GOP ", s.gop)}
	add := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(s.bFrames, "B-frames")
	add(s.variableRate, "variable rate")
	for k, change := range s.change {
		add(change != "", "%v %s at %v", kind(k), change, s.changeAt[k])
	}
	add(s.incident == wrongClock, "%v clock %+g %%", s.track, 100*s.clockError)
	add(s.incident == stall, "stall at %v for %v, then %dx", s.at, s.lasts, s.burstFactor)
	add(s.incident == mute, "%v muted at %v for %v", s.track, s.at, s.lasts)
	add(s.incident == reconnect, "reconnect at %v after %v", s.at, s.lasts)
	add(s.incident == wrap || s.incident == move, "%s at %v", s.incident, s.at)
	return strings.Join(parts, ", ")
}

// hasChanged reports whether a track has had a change by a time.
func (s scenario) hasChanged(k kind, change string, at time.Duration) bool {
	return s.change[k] == change && at >= s.changeAt[k]
}

// sendTime returns when the link delivers what the encoder has made at a time.
func (s scenario) sendTime(at time.Duration) time.Duration {
	if s.incident == stall && at >= s.at {
		return max(at, s.at+s.lasts+(at-s.at)/time.Duration(s.burstFactor))
	}
	return at
}
