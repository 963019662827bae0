package sfu

import (
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// keyframeFeed gives a viewer whose video is paused the keyframes of one track, so that it keeps
// seeing a current picture. The zero value sends nothing. It is guarded by the room's lock.
type keyframeFeed struct {
	track *Track
	slot  *slot
}

// set makes the stream receive the keyframes of t, which may be nil.
func (k *keyframeFeed) set(t *Track, stream *egress.Stream, v *sink) {
	if k.track == t {
		return
	}
	if k.track != nil {
		k.track.detach(k.slot)
	}
	*k = keyframeFeed{}
	if t == nil {
		return
	}
	if f, ok := v.format(t.actualCodec()); ok {
		*k = keyframeFeed{t, t.join(keyframeOutput{stream}, f)}
	}
}

// keyframeOutput is a stream that sends only keyframes, however its track binds it.
type keyframeOutput struct{ *egress.Stream }

// Bind implements Output.
func (o keyframeOutput) Bind(src packet.Source, f packet.Format, _ []*packet.Packet) {
	o.BindKeyframes(src, f)
}

// Join implements Output.
func (o keyframeOutput) Join(src packet.Source, f packet.Format, _ []*packet.Packet) {
	o.BindKeyframes(src, f)
}

// resume adds out as a viewer whose pause has ended. The stream then asks for a replay of the cache,
// unless it has had one recently, so that feedback cannot multiply its traffic.
func (t *Track) resume(out output, f packet.Format) *slot {
	t.mu.Lock()
	defer t.mu.Unlock()
	out.Bind(t, f, nil)
	return t.addTarget(target{out: out, format: f})
}
