package packager

import (
	"time"

	"github.com/sluicemedia/sluice/recording/frames"
)

const (
	silenceDuration = 20 * time.Millisecond // of frames.Silence
	maxAudioFrame   = 200 * time.Millisecond
	// maxAudioDrift is how far the audio may be from its time before silence is added or a
	// frame dropped.
	maxAudioDrift = 25 * time.Millisecond
	// audioGrace is how late a packet may be before silence takes its place: a stall of 1 s,
	// which the players' hold-back covers, and some jitter.
	audioGrace = 1100 * time.Millisecond
	// idleGrace replaces it while no packet is expected, so that the playlists are not delayed.
	idleGrace = 200 * time.Millisecond
)

// audioPacer turns the packets of successive tracks into one stream without holes, because
// an encoder produces nothing during DTX, a mute or a publisher's absence.
type audioPacer struct {
	progress
	write   func(*frames.Track, audioFrame)
	late    func(time.Duration) // is told of packets whose place silence has taken
	track   *frames.Track       // of the last packet
	end     time.Duration       // of what has been written
	expired time.Duration       // the end of the last silence for overdue packets
}

func newAudioPacer(now time.Duration, write func(*frames.Track, audioFrame), late func(time.Duration)) *audioPacer {
	// The dOps record of stereo at 48 kHz, for the silence before the first packet.
	record := []byte{0, 2, 0, 0, 0, 0, 0xbb, 0x80, 0, 0, 0}
	track := &frames.Track{Kind: "audio", Codec: frames.Opus, Rate: audioRate, Channels: 2, Config: record}
	return &audioPacer{write: write, late: late, track: track, end: now - idleGrace}
}

// push adds a packet of a track.
func (p *audioPacer) push(track *frames.Track, f frame, now time.Duration) {
	duration := track.Duration(f.data)
	if duration <= 0 || duration > maxAudioFrame {
		return
	}
	p.track = track
	p.advance(f.at+duration, f.arrived, now)
	if f.at < p.end-maxAudioDrift {
		if f.at < p.expired { // otherwise the publisher's clock is fast
			p.late(duration)
		}
		return
	}
	if f.at > p.end+maxAudioDrift {
		p.fill(f.at + silenceDuration/2)
	}
	p.emit(f.data, duration)
}

// tick adds silence for packets that are overdue. idle says that the audio is muted or absent.
func (p *audioPacer) tick(now time.Duration, idle bool) {
	grace := audioGrace
	if idle {
		grace = idleGrace
	}
	if p.overdue(p.end+grace, now) {
		p.fill(p.expected(now) - grace)
		p.expired = p.end
	}
}

func (p *audioPacer) fill(until time.Duration) {
	for p.end+silenceDuration <= until {
		p.emit(frames.Silence(p.track.Codec), silenceDuration)
	}
}

func (p *audioPacer) emit(data []byte, duration time.Duration) {
	p.write(p.track, audioFrame{at: p.end, duration: duration, data: data})
	p.end += duration
}
