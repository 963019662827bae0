package playout

import (
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// SilenceDuration is the duration of frames.Silence.
	SilenceDuration = 20 * time.Millisecond
	maxAudioFrame   = 200 * time.Millisecond
	// MaxAudioDrift is how far the audio may be from its time before silence is added or a
	// frame dropped.
	MaxAudioDrift = 25 * time.Millisecond
	// AudioGrace is how late a packet may be before silence takes its place: a stall of 1 s,
	// which the players' hold-back covers, and some jitter.
	AudioGrace = 1100 * time.Millisecond
	// idleGrace replaces it while no packet is expected, so that the playlists are not delayed.
	idleGrace = 200 * time.Millisecond
)

// AudioPacer turns the packets of successive tracks into one stream without holes, because
// an encoder produces nothing during DTX, a mute or a publisher's absence.
type AudioPacer struct {
	Progress
	// Dropped, unless nil, gets the packets that are not written.
	Dropped func(*frames.Track, AudioFrame)

	write    func(*frames.Track, AudioFrame)
	late     func(time.Duration) // is told of packets whose place silence has taken
	track    *frames.Track       // of the last packet
	end      time.Duration       // of what has been written
	expired  time.Duration       // the end of the last silence for overdue packets
	dropping bool                // the last packet was dropped
}

// NewAudioPacer returns a pacer that passes its frames to write. late gets the duration of each
// packet that came after silence had taken its place.
// The silence before the first packet has the format of track.
func NewAudioPacer(now time.Duration, track *frames.Track, write func(*frames.Track, AudioFrame), late func(time.Duration)) *AudioPacer {
	return &AudioPacer{write: write, late: late, track: track, end: now - idleGrace}
}

// Push adds a packet of a track. It ignores the packet's Duration.
func (p *AudioPacer) Push(track *frames.Track, f AudioFrame, arrived, now time.Duration) {
	f.Duration = track.Duration(f.Data)
	at, duration := f.At, f.Duration
	if duration <= 0 || duration > maxAudioFrame {
		return
	}
	tolerance := MaxAudioDrift
	if track.Codec == frames.AAC && duration > MaxAudioDrift { // at a low rate, its silence is as long
		tolerance = max(tolerance, duration*3/5)
		if track != p.track {
			p.fill(at + SilenceDuration/2)
		}
	}
	p.track = track
	p.Advance(at+duration, arrived, now)
	// A correction continues to the nearest frame. At the edge of the tolerance, jitter would cause another.
	p.dropping = at < p.end-tolerance || p.dropping && at < p.end-duration/2
	if p.dropping {
		if at < p.expired { // otherwise the publisher's clock is fast
			p.late(duration)
		}
		if p.Dropped != nil {
			p.Dropped(track, f)
		}
		return
	}
	if at > p.end+tolerance {
		p.fill(at + Silence(track).Duration/2)
	}
	p.emit(f)
}

// End returns the end of what has been written.
func (p *AudioPacer) End() time.Duration { return p.end }

// Tick adds silence for packets that are overdue. idle says that the audio is muted or absent.
func (p *AudioPacer) Tick(now time.Duration, idle bool) {
	grace := AudioGrace
	if idle {
		grace = idleGrace
	}
	if p.Overdue(p.end+grace, now) {
		p.fill(p.Expected(now) - grace)
		p.expired = p.end
	}
}

// DelaySilence makes further silence due later, or earlier, unless packets set the pace.
func (p *AudioPacer) DelaySilence(by time.Duration) {
	if p.Delivered == 0 || p.expired == p.end {
		p.Newest -= by
	}
}

func (p *AudioPacer) fill(until time.Duration) {
	for silence := Silence(p.track); p.end+silence.Duration <= until; {
		p.emit(silence)
	}
}

func (p *AudioPacer) emit(f AudioFrame) {
	f.At = p.end
	p.write(p.track, f)
	p.end += f.Duration
}
