package recording_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// withSets returns an H264 clip that repeats SPS and PPS before every frame.
func withSets(clip *recordingtest.Clip) *recordingtest.Clip {
	startCode := []byte{0, 0, 1}
	var sets []byte
	for nal := range bytes.SplitSeq(clip.Frames[0], startCode) {
		nal = bytes.TrimRight(nal, "\x00")
		if len(nal) > 0 && (nal[0] == 0x67 || nal[0] == 0x68) {
			sets = slices.Concat(sets, startCode, nal)
		}
	}
	out := &recordingtest.Clip{Codec: clip.Codec, Frames: slices.Clone(clip.Frames)}
	for i := 1; i < len(out.Frames); i++ {
		out.Frames[i] = slices.Concat(sets, out.Frames[i])
	}
	return out
}

// The recording starts at 14 s, when the last keyframe has left the cache.
func TestMissingVideoIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		keyframe time.Duration
		frames   []int
		gap      string
	}{
		"no keyframe follows":  {time.Hour, []int{400}, "video no-keyframe 0+8000"},
		"the keyframe is late": {20 * second, []int{60, 400}, "video no-keyframe 0+6000"},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video, audio := b.avSenders(0, 22*second)
				video.Edit = during(second, c.keyframe, dropKeyframe)
				n.publish(video, audio)
				b.until(13999 * ms)
				id := n.start(func(o *recording.Options) { o.Auto = false })
				b.until(23 * second)
				m := n.finish(id, 1)
				b.wantPart(m.Parts[0], c.frames, c.gap)
				b.wantComplete(m, false)
			})
		})
	}
}

// Parameter sets before every frame, even with a marker bit, are not a keyframe.
func TestParameterSetsAreNotAKeyframe(t *testing.T) {
	runFixture(t, func(b *fixture, n *node) {
		video, audio := b.avSenders(0, 4*second)
		video.Clip = withSets(video.Clip)
		video.Edit = func(at time.Duration, f *frame) {
			if at < 2*second {
				dropKeyframe(f)
			}
			f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
				packets[0].Marker = true
				return packets
			}
		}
		n.publish(video, audio)
		id := n.start()
		b.until(5 * second)
		m := n.finish(id, 1)
		b.wantPart(m.Parts[0], []int{60, 200}, "video no-keyframe 0+2000")
		b.wantComplete(m, false)
	})
}
