package ingest

import (
	"sync/atomic"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// absence explains announced tracks that have no frames, as far as the SFU cannot.
type absence struct {
	reader     bridge.Diagnoser // may be nil
	sinceAudio stopwatch
	noAudio    atomic.Bool
}

// observe takes each frame of the stream.
func (a *absence) observe(f bridge.Frame) {
	if f.Format.Video && f.Announced.Audio {
		a.noAudio.Store(a.sinceAudio.elapsed(f) >= bridge.SilenceTimeout)
		return
	}
	a.sinceAudio = stopwatch{}
	a.noAudio.Store(false)
}

// refine adjusts a diagnosis. Any goroutine may call it.
func (a *absence) refine(cause diagnosis.Cause) diagnosis.Cause {
	switch {
	case a.reader != nil && a.reader.LacksKeyframe():
		return diagnosis.CauseNoKeyframe
	case cause == "" && a.noAudio.Load():
		return diagnosis.CauseNoAudio
	}
	return cause
}
