package ingest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frameio"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/session"
	"github.com/sluicemedia/sluice/sfu"
)

// maxTracks limits the changes of codec in one session, because each concerns all viewers.
const maxTracks = 32

// media turns frames into the tracks of a claim. Only one goroutine at a time may write or close.
type media struct {
	cfg             *Config
	names           *names
	labels          session.Labels
	requestKeyframe func() // may be nil

	claim        *sfu.Claim // nil until the stream is on air; the earlier audio of a handover only warms up the converter
	audio, video *track
	added        int
	reported     time.Time
	zero         time.Time // when the stream's clock showed 0, by the least delayed frame since the report
	lastVideo    time.Duration
	endRepair    func() // nil without B-frames

	audioFormat   *bridge.Format
	audioCodec    string // that viewers get; "" for none
	badAudio      atomic.Bool
	needsFFmpeg   atomic.Bool // the audio is lost only because ffmpeg is missing
	converter     atomic.Pointer[converter]
	converted     atomic.Pointer[track] // where the converter's packets go
	stopConverter func()
}

func (m *media) name() nameKey { return nameKey{m.labels.Room, m.labels.Publication} }

// codecFor returns the codec in which viewers get audio of a format, or "" if they cannot.
func (m *media) codecFor(f *bridge.Format) string {
	if isForwarded(f) {
		return f.Codec
	}
	if _, err := m.cfg.FFmpeg.Path(); err == nil && isConvertible(f) {
		return frames.Opus
	}
	return ""
}

func (m *media) writeAudio(ctx context.Context, f bridge.Frame) error {
	if f.Format != m.audioFormat {
		m.audioFormat, m.audioCodec = f.Format, m.codecFor(f.Format)
		m.needsFFmpeg.Store(m.audioCodec == "" && isConvertible(f.Format))
	}
	if m.audioCodec == "" || len(f.Data) > maxAudioFrame {
		m.badAudio.Store(true)
		return nil
	}
	if err := m.prepare(&m.audio, m.audioCodec, f.DTS); err != nil || len(f.Data) == 0 {
		return err
	}
	switch {
	case f.Format.Codec != m.audioCodec:
		m.badAudio.Store(false)
		m.converted.Store(m.audio)
		if c := m.startConverter(ctx); c != nil {
			c.write(f)
		}
	case m.audio != nil:
		m.badAudio.Store(m.audio.writeAudio(f.PTS, f.Data) != nil)
	}
	return nil
}

// startConverter returns the converter, which it starts if necessary. It returns nil while the
// session that this one replaces still has its own.
func (m *media) startConverter(ctx context.Context) *converter {
	if c := m.converter.Load(); c != nil {
		return c
	}
	if !m.names.takeConverter(m.name()) {
		return nil
	}
	c := &converter{
		tool: m.cfg.FFmpeg, bitrate: m.cfg.AudioBitrate, in: make(chan bridge.Frame, converterQueue),
		log:     m.cfg.Log.With("room", m.labels.Room, "publication", m.labels.Publication),
		account: memory.AccountOf(m.labels.Value).Part(memory.Frames),
		dropped: func() { // otherwise a recording would take the gap for a pause
			if t := m.converted.Load(); t != nil {
				t.packets.MarkLoss()
			}
		},
		emit: func(pts time.Duration, packet []byte) {
			if t := m.converted.Load(); t != nil {
				_ = t.write(pts, packet) // the track has been replaced, or receivers see a loss
			}
		},
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	m.stopConverter = func() {
		cancel()
		running.Wait()
		m.names.releaseConverter(m.name())
	}
	m.converter.Store(c)
	return c
}

func (m *media) writeVideo(f bridge.Frame) error {
	if f.PTS < m.lastVideo && m.endRepair == nil && m.cfg.RepairBFrames {
		m.endRepair = m.cfg.Transcoder.Repair(m.labels.Room, m.labels.Publication)
	}
	m.lastVideo = f.PTS
	if err := m.prepare(&m.video, f.Format.Codec, f.DTS); err != nil || m.video == nil {
		return err
	}
	if err := m.video.write(f.PTS, f.Data); err != nil && !errors.Is(err, frameio.ErrFull) {
		return fmt.Errorf("%w: %w", bridge.ErrMalformed, err)
	}
	return nil
}

// prepare makes *t a track of the codec if the stream is on air, and keeps both tracks on one
// clock. By arrival times alone, viewers would take the converter's delay for an offset.
func (m *media) prepare(t **track, codec string, at time.Duration) error {
	if m.claim == nil {
		return nil
	}
	if *t == nil || (*t).codec != codec {
		m.added++
		if m.added > maxTracks {
			return sfu.ErrTooMany
		}
		next, err := addTrack(m.claim, memory.AccountOf(m.labels.Value), codec, m.requestKeyframe)
		if err != nil {
			return err
		}
		(*t).close()
		*t, m.reported = next, time.Time{}
	}
	now := time.Now()
	if zero := now.Add(-at); m.zero.IsZero() || zero.Before(m.zero) {
		m.zero = zero
	}
	if now.Sub(m.reported) >= time.Second {
		m.report(now.Sub(m.zero), now)
		m.reported, m.zero = now, time.Time{}
	}
	return nil
}

// report ties both tracks to the stream's clock, which shows at now.
func (m *media) report(at time.Duration, now time.Time) {
	m.video.report(at, now)
	m.audio.report(at, now)
}

// refine adjusts the SFU's diagnosis for what is converted. Any goroutine may call it.
func (m *media) refine(trouble sfu.Trouble) session.Cause {
	if t, l := m.cfg.Transcoder, m.labels; trouble == sfu.BFrames && t.CanTranscode(l.Room, l.Publication) &&
		t.Status(l.Room, l.Publication).State != transcode.Unavailable {
		trouble = ""
	}
	if (trouble == "" || trouble == sfu.NoRTP) && m.losesAudio() {
		return session.CauseAudioCodec
	}
	return session.Cause(trouble)
}

// losesAudio reports whether audio arrives that viewers do not get. Any goroutine may call it.
func (m *media) losesAudio() bool {
	c := m.converter.Load()
	return m.badAudio.Load() || c != nil && c.failing.Load()
}

func (m *media) close() {
	if m.stopConverter != nil {
		m.stopConverter()
	}
	if m.endRepair != nil {
		m.endRepair()
	}
	m.audio.close()
	m.video.close()
}
