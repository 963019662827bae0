package ingest

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// maxTracks limits the changes of codec in one session, because each concerns all viewers.
const maxTracks = 32

// minTrackAge is how long a track exists before another replaces it. Outputs learn of a track a moment
// after it was added, so they would miss the frames of a format that changes within a burst.
// The wait is much shorter than a frame, because arrivals set the next track's clock.
const minTrackAge = 5 * time.Millisecond

// media turns frames into the tracks of a claim. Only one goroutine at a time may write or close.
type media struct {
	cfg             *Config
	names           *names
	labels          session.Labels
	session         string // the public ID
	requestKeyframe func() // may be nil

	claim        *sfu.Claim // nil until the stream is on air; the earlier audio of a handover only warms up the converter
	audio, video *track
	original     *track // see sfu.Offer
	added        int
	reported     time.Time
	clock        streamClock
	lastVideo    time.Duration
	hasBFrames   bool
	endRepair    func() // nil without B-frames

	keepsOriginal bool // see hello.Original
	early         earlyAudio
	input         audioInput
	loggedAudio   bool      // that it is not supported
	loggedDrop    bool      // see logDroppedAudio
	lossReported  time.Time // see reportAudioLoss
	dropReported  time.Time // see reportDroppedTracks
	badAudio      atomic.Bool
	needsFFmpeg   atomic.Bool // the audio is lost only because ffmpeg is missing
	conversion    conversion
}

func (m *media) name() nameKey { return nameKey{m.labels.Room, m.labels.Publication} }

func (m *media) writeVideo(f bridge.Frame) error {
	if f.PTS < m.lastVideo && !m.hasBFrames {
		m.hasBFrames = true
		m.clock.video = time.Time{} // by RTP, the previous picture could not be told from an early one
		if m.cfg.RepairBFrames {
			m.endRepair = m.cfg.Transcoder.Repair(m.labels.Room, m.labels.Publication)
		}
	}
	m.lastVideo = f.PTS
	if err := m.prepare(&m.video, f.Format.Codec); err != nil || m.video == nil {
		return err
	}
	m.advance(f)
	m.video.packets.SetColor(f.Format.Color)
	if err := m.video.write(f.PTS, f.Data); err != nil && !errors.Is(err, frameio.ErrFull) {
		return fmt.Errorf("%w: %w", bridge.ErrMalformed, err)
	}
	return nil
}

// prepare makes *t a track of the codec if the stream is on air.
func (m *media) prepare(t **track, codec string) error {
	if *t != nil && (*t).codec == codec {
		return nil
	}
	capability, _ := frameio.Capability(codec)
	return m.replace(t, codec, capability)
}

// replace makes *t a new track if the stream is on air.
func (m *media) replace(t **track, codec string, capability webrtc.RTPCodecCapability) error {
	if m.claim == nil {
		return nil
	}
	m.added++
	if m.added > maxTracks {
		return sfu.ErrTooMany
	}
	if *t != nil {
		time.Sleep(time.Until((*t).added.Add(minTrackAge)))
	}
	var backlog func() time.Duration
	if t == &m.audio {
		backlog = m.conversion.backlog
	}
	next, err := addTrack(m.claim, memory.AccountOf(m.labels.Value), codec, capability, m.requestKeyframe, backlog)
	if err != nil {
		return err
	}
	(*t).close()
	*t, m.reported = next, time.Time{}
	return nil
}

// advance takes the time of a frame, and keeps all tracks on one clock. By arrival times alone,
// viewers would take the converter's delay for an offset.
func (m *media) advance(f bridge.Frame) {
	if m.claim == nil {
		return
	}
	now := time.Now()
	m.clock.observe(f.Format.Video, f.DTS, now)
	if now.Sub(m.reported) >= time.Second {
		m.report(m.clock.report(now), now)
		m.reported = now
	}
}

// report ties all tracks to the stream's clock, which shows at now.
func (m *media) report(at time.Duration, now time.Time) {
	m.video.report(at, now)
	m.audio.report(at, now)
	m.original.report(at, now)
}

// refine adjusts the SFU's diagnosis for what is converted. Any goroutine may call it.
func (m *media) refine(trouble sfu.Trouble) diagnosis.Cause {
	if t, l := m.cfg.Transcoder, m.labels; trouble == sfu.BFrames && t.CanTranscode(l.Room, l.Publication) &&
		t.Status(l.Room, l.Publication).State != transcode.Unavailable {
		trouble = ""
	}
	if (trouble == "" || trouble == sfu.NoRTP) && m.losesAudio() {
		return diagnosis.CauseAudioCodec
	}
	return diagnosis.Cause(trouble)
}

// losesAudio reports whether audio arrives that viewers do not get. Any goroutine may call it.
func (m *media) losesAudio() bool {
	return m.badAudio.Load() || m.conversion.isFailing()
}

func (m *media) close() {
	m.early.account.Close()
	m.stopConverter()
	if m.endRepair != nil {
		m.endRepair()
	}
	m.audio.close()
	m.original.close()
	m.video.close()
}
