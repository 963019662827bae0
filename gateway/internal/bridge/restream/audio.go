package restream

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// aacTolerance is how far a frame may be from its place. It exceeds half a frame, so that
	// adding or dropping one settles.
	aacTolerance = 12 * time.Millisecond
	// encoderGrace is how far the encoder may be behind before silence takes its place. It
	// exceeds the burst with which the pacer ends a pause.
	encoderGrace = playout.AudioGrace + 400*time.Millisecond
	// failingAfter is how much audio in a row is replaced before that is reported.
	failingAfter = 5 * time.Second
)

// aacTrack makes AAC in which each frame begins where the previous one ends. It is silent
// without an input, because platforms refuse video that has no audio.
type aacTrack struct {
	format  *bridge.Format
	silence []byte
	pacer   *playout.AudioPacer
	encoder *playout.AACEncoder
	send    func(bridge.Frame)

	start     time.Duration
	samples   int64         // sent since start
	replaced  time.Duration // silence since the encoder's last frame
	overtaken time.Duration // the end of the track when a packet last came too late

	backlogDue time.Time // when the encoder must have caught up with a backlog
}

// newAACTrack returns a track in the format of its encoder.
func newAACTrack(track *frames.Track, encoder *playout.AACEncoder, send func(bridge.Frame), start, now time.Duration) *aacTrack {
	a := &aacTrack{
		format:  &bridge.Format{Codec: bridge.AAC, Rate: int(track.Rate), Channels: track.Channels, Config: track.Config},
		silence: playout.Silence(track).Data, encoder: encoder, send: send, start: start,
	}
	a.pacer = playout.NewAudioPacer(now, track, a.encode, func(time.Duration) { a.overtaken = a.end() })
	a.pacer.Dropped = encoder.Skip
	return a
}

// push adds a packet of the input.
func (a *aacTrack) push(f frame, now time.Duration) {
	if f.backlog {
		if f.at < a.pacer.End()-aacTolerance { // the pacer would take it for late, or shift the rest
			return
		}
		a.backlogDue = time.Now().Add(encoderGrace)
	}
	a.pacer.Push(f.track, playout.AudioFrame{At: f.at, Data: f.data, Packet: f.packet}, f.arrived, now)
}

// encode takes the pacer's output.
func (a *aacTrack) encode(track *frames.Track, f playout.AudioFrame) {
	if !a.encoder.Write(track, f) {
		a.place(f)
		return
	}
	if time.Now().Before(a.backlogDue) {
		return
	}
	before := a.end()
	a.fill(f.At - encoderGrace)
	a.replaced += a.end() - before
}

// place takes a frame in the track's format.
func (a *aacTrack) place(f playout.AudioFrame) {
	a.fill(f.At)
	if f.At >= a.end()-aacTolerance {
		a.emit(f.Data)
		a.replaced = 0
	}
}

func (a *aacTrack) isFailing() bool { return a.replaced >= failingAfter }

func (a *aacTrack) end() time.Duration {
	return a.start + rtptime.Duration(a.samples, int64(a.format.Rate))
}

func (a *aacTrack) fill(until time.Duration) {
	for a.end() < until-aacTolerance {
		a.emit(a.silence)
	}
}

func (a *aacTrack) emit(data []byte) {
	a.send(bridge.Frame{Format: a.format, PTS: a.end(), DTS: a.end(), Key: true, Data: data})
	a.samples += aac.FrameLength
}
