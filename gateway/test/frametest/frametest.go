// Package frametest makes and compares the frames of encoders.
package frametest

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// The formats of a clip.
var (
	H264 = &bridge.Format{Video: true, Codec: frames.H264}
	AAC  = &bridge.Format{Codec: bridge.AAC, Rate: 48000, Channels: 2, Config: []byte{0x11, 0x90}}
)

// Video returns keyframe number i, which has size bytes.
func Video(i, size int) bridge.Frame {
	data := append(binary.BigEndian.AppendUint32(nil, uint32(size-4)), 0x65)
	at := time.Duration(i) * 40 * time.Millisecond
	return bridge.Frame{Format: H264, PTS: at, DTS: at, Key: true, Data: append(data, bytes.Repeat([]byte{byte(i) | 0x80}, size-5)...)}
}

// Clip returns n video frames, each followed by an audio frame.
func Clip(n int) (all []bridge.Frame) {
	for i := range n {
		v := Video(i, 3000)
		all = append(all, v, bridge.Frame{Format: AAC, PTS: v.PTS, DTS: v.PTS, Data: v.Data[5:300]})
	}
	return all
}

// OfKind returns the frames of one track.
func OfKind(all []bridge.Frame, video bool) (some []bridge.Frame) {
	for _, f := range all {
		if f.Format.Video == video {
			some = append(some, f)
		}
	}
	return some
}

// Want compares each track, but not the order between them.
func Want(t testing.TB, got, want []bridge.Frame) {
	t.Helper()
	for _, video := range []bool{true, false} {
		if g, w := OfKind(got, video), OfKind(want, video); !reflect.DeepEqual(g, w) {
			t.Fatalf("video=%t: got %d frames that differ from the %d wanted", video, len(g), len(w))
		}
	}
}
