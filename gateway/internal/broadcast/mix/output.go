package mix

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// sessionMark follows the node's ID in the session ID of a mix. The IDs of real sessions
	// have no hyphen there.
	sessionMark = ".mix-"
	videoRate   = 90000 // RTP clock
)

func isMixSession(id string) bool { return strings.Contains(id, sessionMark) }

// output is the publication of a mix. It outlives its encoders, so viewers notice a restart
// only as a pause. The mixer's goroutine owns it.
type output struct {
	mixer        *mixer
	name         string
	size         size
	pass         *gate.Pass // nil without Config.Gate
	claim        *sfu.Claim
	ended        atomic.Bool // a publisher has taken the name, the room has ended, or memory is used up
	audio, video outputTrack
	release      func() // gives back the encoder's capacity
}

type outputTrack struct {
	packets *frameio.Source
	rate    int64
	track   *sfu.Track
	encoder *task
}

func newOutputTrack(name string, account *memory.Account) outputTrack {
	codec, _ := frameio.Capability(name)
	return outputTrack{packets: frameio.NewSource(codec, account, nil), rate: int64(codec.ClockRate)}
}

// openOutput publishes a mix and starts its encoders.
func openOutput(ctx context.Context, m *mixer, settings *cluster.Mix) (*output, error) {
	o := &output{mixer: m, name: settings.Name, release: func() {}}
	if err := o.admit(ctx, settings.Holder); err != nil {
		return nil, err
	}
	o.audio, o.video = newOutputTrack(frames.Opus, m.account), newOutputTrack(frames.H264, m.account)
	if err := o.start(ctx, settings); err != nil {
		o.close()
		return nil, err
	}
	return o, nil
}

func (o *output) start(ctx context.Context, settings *cluster.Mix) error {
	m := o.mixer
	info, err := m.cfg.FFmpeg.Probe(ctx)
	if err != nil {
		return err
	}
	if !info.HasEncoder(audioEncoder) {
		return fmt.Errorf("%w %s", encoder.ErrNoEncoder, audioEncoder)
	}
	encode, err := o.prepareVideo(ctx, settings.Height)
	if err != nil {
		return err
	}
	if err := o.publish(ctx); err != nil {
		return err
	}
	o.video.encoder = m.startTask(ctx, "video encoder", encode)
	o.audio.encoder = m.startTask(ctx, "audio encoder", func(ctx context.Context, running func()) error {
		return m.encodeAudio(ctx, o.audio.packets, running)
	})
	return nil
}

// admit takes the mix through the gate, as a publisher of the caller that stored it.
func (o *output) admit(ctx context.Context, holder string) (err error) {
	m := o.mixer
	if m.cfg.Gate == nil {
		return nil
	}
	target := access.Target{Room: m.room, Publication: o.name, Action: auth.Publish}
	o.pass, err = m.cfg.Gate.AdmitWork(ctx, gate.Work{Target: target, Holder: holder, End: o.end})
	if err != nil {
		return fmt.Errorf("%w: %w", errNotAdmitted, err)
	}
	m.account = memory.AccountOf(o.pass.Labels.Value)
	return nil
}

// end makes the mixer close the output. It does not block.
func (o *output) end() {
	o.ended.Store(true)
	o.mixer.wake()
}

// bitrate returns the bit/s of a mix's video: 2.5 million at 720p. Larger pictures need
// fewer bits for each pixel.
func bitrate(s size) int { return int(2.5e6 * math.Pow(float64(s.area())/(1280*720), 0.75)) }

// prepareVideo reserves the capacity for an encoder, and returns the attempt that runs it.
func (o *output) prepareVideo(ctx context.Context, height int) (attempt, error) {
	cfg, s := o.mixer.cfg, canvasSize(height)
	rung := encoder.Rung{Width: s.w, Height: s.h, Bitrate: bitrate(s)}
	const bt709, bt601, limited = 1, 6, 1 // as in a composite
	labels := ffmpeg.SetColor(bt709, bt709, bt601, limited)
	// Raw input cannot ask for a keyframe, so there is one each second.
	args, err := cfg.Encoder.VideoArgs(ctx, encoder.Video{Codec: frames.H264, Rung: rung, FPS: frameRate, KeyInterval: frameRate, Labels: labels})
	if err != nil {
		return nil, err
	}
	// The cost of decoding this source stands for that of composing.
	canvas := frames.Track{Kind: "video", Codec: frames.H264, Width: s.w, Height: s.h}
	spec := encoder.Spec{Room: o.mixer.room, Source: canvas, FPS: frameRate, Codec: frames.H264, Rungs: []encoder.Rung{rung}}
	release, err := cfg.Reserve(ctx, spec, func(error) { o.end() })
	if err == nil {
		o.release()
		o.release = release
	} else if s.area() > o.size.area() { // a smaller picture fits in the previous reservation
		return nil, err
	}
	o.size = s
	return func(ctx context.Context, running func()) error {
		return o.mixer.encodeVideo(ctx, s, args, o.video.packets, running)
	}, nil
}

func (o *output) publish(ctx context.Context) (err error) {
	m := o.mixer
	// The SFU would let the mix replace a publisher that is silent, or any if the room allows it.
	info, _ := m.cfg.Rooms.Info(m.room) // a room that has ended has no publications
	if slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Name == o.name && !isMixSession(p.Session) }) {
		return sfu.ErrPublicationBusy
	}
	claim := sfu.ClaimConfig{
		Session: m.cfg.Node + sessionMark + strings.ToLower(rand.Text()[:8]), Video: true, VideoCodec: webrtc.MimeTypeH264,
		Ended: func(sfu.EndReason) { o.end() }, Memory: m.account,
	}
	open := func() (err error) {
		o.claim, err = m.cfg.Rooms.Publish(m.room, o.name, claim)
		return err
	}
	if o.pass == nil {
		err = open()
	} else {
		err = m.cfg.Gate.TakePlace(ctx, o.pass.Labels, open)
	}
	if err != nil {
		return err
	}
	for _, t := range []*outputTrack{&o.audio, &o.video} {
		t.track, err = o.claim.AddTrack(t.packets.TrackConfig(), t.packets)
		if err != nil {
			return err
		}
		t.packets.Bypass(t.track)
	}
	o.report()
	return o.claim.Start()
}

// report ties the timestamps of both tracks to one clock. By arrival times alone, viewers
// would take the difference between the encoders' delays for an offset.
func (o *output) report() {
	now := time.Now()
	at := o.mixer.clock.at(now)
	for _, t := range []*outputTrack{&o.audio, &o.video} {
		t.track.SenderReport(uint64(rtptime.Ticks(at, rtptime.NTPRate)), uint32(rtptime.Ticks(at, t.rate)), now)
	}
}

// resize replaces the video encoder. After an error the previous one continues.
func (o *output) resize(ctx context.Context, height int) error {
	encode, err := o.prepareVideo(ctx, height)
	if err == nil {
		o.video.encoder.stop()
		o.video.encoder = o.mixer.startTask(ctx, "video encoder", encode)
	}
	return err
}

// condition returns the worse of the encoders' conditions.
func (o *output) condition() Condition {
	audio, video := o.audio.encoder.condition(), o.video.encoder.condition()
	if video.State == Running || audio.State == Unavailable {
		return audio
	}
	return video
}

func (o *output) close() {
	if o.claim != nil {
		o.claim.Close()
	}
	o.video.encoder.stop()
	o.audio.encoder.stop()
	o.release()
	o.audio.packets.Close()
	o.video.packets.Close()
	if o.pass != nil {
		o.pass.Close()
	}
}
