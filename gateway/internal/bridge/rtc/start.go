package rtc

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// A server may begin with a cached keyframe that is seconds older than its first audio. Only the
// sender reports tell by how much, and a frame cannot be moved once it has been returned.
const (
	// reportWait is how long a track's first frame waits for the reports. Servers usually send one a second.
	reportWait = 1500 * time.Millisecond
	// videoWait is how long the first audio waits for a packet of video. The node would wait as long.
	videoWait = 300 * time.Millisecond
)

// next returns a frame of either track if one is ready.
func (r *reader) next() (bridge.Frame, bool) {
	first, second := &r.audio, &r.video
	if r.audio.flowing && !r.video.flowing { // or the audio that has waited would go on air alone
		first, second = second, first
	}
	if f, ok := r.nextOf(first, second); ok {
		return f, true
	}
	return r.nextOf(second, first)
}

// nextOf returns a frame of d if one is ready. It places the track that begins later by the other.
func (r *reader) nextOf(d, other *depacketizer) (bridge.Frame, bool) {
	if d.flowing {
		return d.next(r.now)
	}
	if d.first.Data == nil { // left in the assembler, a keyframe would be requested again
		d.first, _ = d.next(r.now)
	}
	if d.first.Data == nil || r.delaysStart(d, other) {
		return bridge.Frame{}, false
	}
	f := d.first
	f.PTS += d.clock.jumpTo(&other.clock)
	f.DTS, d.first, d.flowing = f.PTS, bridge.Frame{}, true
	return f, true
}

// delaysStart reports whether the first frame of d must wait.
func (r *reader) delaysStart(d, other *depacketizer) bool {
	waited := r.now.Sub(d.began)
	if other.began.IsZero() {
		return d == &r.audio && waited < videoWait
	}
	return (d.clock.report == nil || other.clock.report == nil) && waited < reportWait
}
