package gatewaytest

import (
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Encoder simulates one simulcast layer with a constant bit rate and a keyframe every
// two seconds. On a keyframe request it skips to the next group of pictures.
type Encoder struct {
	recordingtest.Sender
	Deaf, Off atomic.Bool // Deaf ignores keyframe requests, as OBS does; Off sends nothing
	Requests  atomic.Int64

	keyframeDue atomic.Bool
	at          int // index of the next frame
}

const encoderGroup = 60

// NewEncoder returns an Encoder that loops an H264 Annex B stream with 60 frames per
// group of pictures.
func NewEncoder(rid string, h264 []byte) *Encoder {
	units := accessUnits(h264)
	return newEncoder(rid, "H264", func(at, _ int) []byte { return units[at%len(units)] })
}

// FakeEncoder returns an Encoder of fake VP8 that only a Player can decode. Keyframes
// are five times as large as other frames, and LayerOf reads each frame's number and
// layer.
func FakeEncoder(rid string, layer, kbps int) *Encoder {
	head := recordingtest.FakeVideo("VP8", recordingtest.Picture{Width: 160 << layer, Height: 90 << layer}).Frames
	size := kbps * 1000 / 8 * 2 / (encoderGroup + 4)
	return newEncoder(rid, "VP8", func(at, n int) []byte {
		frame, from := filler(n*16+layer, size), head[1]
		if at%encoderGroup == 0 {
			frame, from = filler(n*16+layer, 5*size), head[0]
		}
		copy(frame, from)
		return frame
	})
}

// FakeSimulcast returns the layers l, m and h, at 150, 500 and 2,500 kbit/s.
func FakeSimulcast() []*Encoder {
	return []*Encoder{FakeEncoder("l", 0, 150), FakeEncoder("m", 1, 500), FakeEncoder("h", 2, 2500)}
}

// Senders returns the senders of the encoders, followed by one for the audio.
func Senders(encoders []*Encoder, audio *recordingtest.Clip) (list []*recordingtest.Sender) {
	for _, e := range encoders {
		list = append(list, &e.Sender)
	}
	return append(list, &recordingtest.Sender{Clip: audio})
}

func newEncoder(rid, codec string, frameData func(at, n int) []byte) *Encoder {
	e := &Encoder{}
	e.RID, e.Clip, e.OnRequest = rid, recordingtest.FakeVideo(codec, recordingtest.Picture{}), e.request
	e.Edit = func(at time.Duration, f *recordingtest.Frame) {
		f.Data = nil
		if e.Off.Load() {
			e.keyframeDue.Store(true) // resume with a keyframe
			return
		}
		if e.keyframeDue.Swap(false) {
			e.at = (e.at + encoderGroup - 1) / encoderGroup * encoderGroup
		}
		f.Data = frameData(e.at, int(at/time.Second)*30+f.N)
		e.at++
	}
	return e
}

func (e *Encoder) request() {
	e.Requests.Add(1)
	if !e.Deaf.Load() {
		e.keyframeDue.Store(true)
	}
}
