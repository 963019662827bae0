package restream

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// muxedOutput is the output for a container, as in RTMP and SRT. It makes the audio AAC of one format,
// fills the pauses of both tracks, and interleaves them. Platforms need both tracks, so a missing
// one is silent or black.
type muxedOutput struct {
	*destination
	video       *videoTrack
	hasAAC      bool
	interleaved *memory.Account // for the interleaver

	format    aac.Format
	audioIdle bool
	stall     stallDetector
	send      func(bridge.Frame)
	aac       *aacTrack
}

func newMuxedOutput(ctx context.Context, d *destination, video *videoTrack) *muxedOutput {
	return &muxedOutput{destination: d, video: video, format: playout.DefaultAAC(), hasAAC: d.AAC.CanEncode(ctx), interleaved: d.remote.Account.Part(memory.Queues)}
}

func (o *muxedOutput) audioOf(p *playout.Program) *sfu.Track {
	switch {
	case o.aac != nil: // the format is fixed at the start
	case p.Publication == "":
		o.format = aac.Format{Rate: o.handover.Rate, Channels: o.handover.Channels}
	default:
		o.format, _ = p.AACFormat()
	}
	return p.AudioForAAC(o.format, o.hasAAC)
}

func (o *muxedOutput) mutedVideo(source *playout.Layer, now time.Duration) bridge.Frame {
	if source != nil {
		o.video.size = size{source.Width, source.Height}
	}
	f, _ := o.video.black(true, now, now) // the first one is always due
	return f
}

func (o *muxedOutput) start(c *connection, _ string, now time.Duration) *aacTrack {
	o.send = (&interleaver{send: c.queue.push, held: frameList{account: o.interleaved}}).push
	track := playout.AACTrack(o.format)
	o.aac = newAACTrack(track, o.AAC.NewEncoder(o.room, track, 0), o.send, c.origin, now)
	c.audio = o.aac.format
	return o.aac
}

func (o *muxedOutput) sendVideo(f bridge.Frame) {
	if o.audioIdle && !o.hasAAC { // there is no audio to wait for
		o.aac.fill(f.DTS + 2*o.format.FrameDuration())
	}
	o.send(f)
}

func (o *muxedOutput) sendAudio(f frame, now time.Duration) error {
	o.stall.takeAudio(f.at, now)
	o.aac.push(f, now)
	return nil
}

func (o *muxedOutput) fillPauses(audioIdle, videoMuted bool, present, now time.Duration) {
	o.audioIdle = audioIdle
	if !audioIdle && o.stall.isStalled(o.video.newest, now) {
		return
	}
	o.aac.pacer.Tick(now, audioIdle)
	if f, ok := o.video.black(videoMuted, present, now); ok {
		o.sendVideo(f)
	}
}

func (o *muxedOutput) close() {
	if o.aac != nil {
		o.aac.encoder.Close()
	}
	o.interleaved.Close()
}
