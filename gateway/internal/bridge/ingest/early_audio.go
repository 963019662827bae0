package ingest

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// maxEarlyFrames covers videoWait.
const maxEarlyFrames = 32

// earlyAudio is the audio that has arrived before the stream went on air. MPEG-TS, for one, completes
// its first picture only with the second.
type earlyAudio struct {
	frames  []bridge.Frame
	account *memory.Account
	zero    time.Time // as in streamClock
}

func (m *media) keepEarlyAudio(f bridge.Frame) {
	e := &m.early
	if len(e.frames) == maxEarlyFrames || len(f.Data) > maxAudioFrame {
		return
	}
	if e.frames == nil {
		e.account = memory.AccountOf(m.labels.Value).Part(memory.Frames)
	}
	e.frames = append(e.frames, f)
	e.account.Add(int64(len(f.Data) + f.Format.Size()))
	m.clock.observe(false, f.DTS, time.Now())
	e.zero = m.clock.audio
}

func (m *media) writeEarlyAudio(ctx context.Context) error {
	e := m.early
	m.early = earlyAudio{}
	defer e.account.Close()
	m.clock.audio = earliest(m.clock.audio, e.zero) // the first picture has used it, and these frames look late by now
	for _, f := range e.frames {
		if err := m.writeAudio(ctx, f); err != nil {
			return err
		}
	}
	return nil
}
