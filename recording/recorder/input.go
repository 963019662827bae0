package recorder

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// reorderTimeout is how long to wait for a missing packet: five retransmission
	// requests at a round-trip time of 50 ms. Waiting packets are lost in a crash, so
	// its sum with stepInterval stays below a second.
	reorderTimeout = 600 * time.Millisecond
	// keyframeRequestInterval is the time between requests while a keyframe is needed.
	keyframeRequestInterval = time.Second
	// unmuteKeyframeTimeout is how long a keyframe may take after a mute before the
	// frames that precede it count as missing.
	unmuteKeyframeTimeout = 10 * time.Second
	// firstKeyframeTimeout is the equivalent for a recording that starts mid-stream. It
	// lets the publisher respond to the second request.
	firstKeyframeTimeout = 2 * keyframeRequestInterval
)

// input converts the packets of one track to runs of frames. It is owned by the
// recorder's goroutine.
type input struct {
	r      *Recorder
	track  *sfu.Track
	config frames.Config
	stop   func()
	feed   feed
	spare  []feedItem
	asm    *frames.Assembler
	clock  clock

	incomplete *memory.Account // for the packets in asm

	run                 spool.Run    // not yet passed to the disk
	firstArrival        time.Time    // of the first packet
	lastArrival         time.Time    // of the latest packet
	lastBatch           time.Time    // when several frames last arrived at once
	restarted           time.Time    // time of the last discontinuity
	discontinuous       bool         // no packet has arrived since restarted
	midstream           bool         // the track was live before the recording started
	fromStart           bool         // the recording should have the track's first frame
	cause               spool.Reason // reason for the last hole; cleared by the next frame
	stale               bool         // frames were dropped for a slow disk, so drop until the next keyframe
	lastKeyframeRequest time.Time
	lastKeyframe        time.Time
	skipBefore          time.Time // packets that arrived earlier are not recorded
	answerDue           time.Time // see awaitsAnswer
}

// open starts recording a track from the time since, or from its last keyframe if since
// is zero. The first track of its kind is recorded from its start if the publisher began
// during the recording. It returns frames.ErrCodec for an unsupported codec.
func (r *Recorder) open(head spool.Head, track *sfu.Track, o *sfu.Offer, since, now time.Time) (*input, error) {
	offer := track.Offer()
	r.streams++
	in := &input{r: r, track: track, config: frames.Config{Codec: offer.Codec, Hold: reorderTimeout}, clock: clock{rate: offer.Codec.ClockRate}, lastKeyframeRequest: now}
	in.run.Origin = spool.Origin{ID: r.streams, Kind: offer.Kind, SSRC: offer.SSRC, RID: offer.Layer.RID, Continuous: offer.Continuous}
	in.clock.continuous, in.clock.mayReorder = offer.Continuous, offer.Kind == spool.Video
	in.midstream = o.Since.Before(r.cfg.Since)
	stream := streamKey{head, offer.Kind}
	if offer.Kind == spool.Audio { // a layer that begins later needs no earlier audio
		stream.head.RID = ""
	}
	in.fromStart = !in.midstream && !r.opened[stream]
	r.opened[stream] = true
	if in.fromStart && since.IsZero() { // a burst may hold several keyframes
		since = o.Since
	}
	if in.midstream && offer.Kind == spool.Audio && since.Before(r.cfg.Announced) {
		since = r.cfg.Announced // a converter would otherwise supply the earlier audio
	}
	var err error
	in.asm, err = frames.New(in.config)
	if err != nil {
		return nil, err
	}
	if offer.Kind == spool.Audio && o.Muted.Audio || offer.Kind == spool.Video && o.Muted.Video {
		in.addHole(spool.Hole{Reason: spool.Muted}, now)
	}
	in.feed.account, in.incomplete = r.disk.account.Part(memory.Queues), r.disk.account.Part(memory.Queues)
	detach := in.attach(since)
	in.stop = func() {
		detach()
		in.feed.account.Close()
		in.incomplete.Close()
	}
	if in.midstream {
		in.chooseStart(now)
	}
	in.pull(now)
	return in, nil
}

// attach feeds the packets since a time, or from the last keyframe if it is zero.
func (in *input) attach(since time.Time) (detach func()) {
	track, out := in.track, sfu.Output(&in.feed)
	// When a simulcast layer stops, another one continues from an earlier keyframe. Tracks keep
	// those packets only beside a live output.
	if in.run.RID == "" {
		out = sfu.StorageOutput{Output: out}
	}
	if since.IsZero() {
		return track.Feed(out, 0)
	}
	track.DemandSince(since)
	after := track.Before(since)
	detach = track.Feed(out, after)
	if again := track.Before(since); after == 0 && again != 0 { // the first packet may have come in between
		detach()
		in.feed.take(nil)
		return track.Feed(out, again)
	}
	return detach
}

// pull assembles frames from the queued packets, and requests a keyframe if one is
// needed.
func (in *input) pull(now time.Time) {
	if in.awaitsAnswer(now) {
		return
	}
	items, overflowed := in.feed.take(in.spare)
	for _, e := range items {
		if e.packet == nil {
			in.restart(now)
			if e.muted {
				in.addHole(spool.Hole{Reason: spool.Muted}, now)
			}
			continue
		}
		if !e.packet.Arrived.Before(in.skipBefore) {
			in.push(e.packet)
		}
	}
	if overflowed { // the assembler would not notice a loss at the end or before a discontinuity
		in.restart(now)
		in.addHole(spool.Hole{Reason: spool.Loss}, in.lastArrival)
	}
	clear(items)
	in.spare = items
	for u, ok := in.asm.Next(now); ok; u, ok = in.asm.Next(now) {
		in.add(u, now)
	}
	in.incomplete.SetRounded(in.asm.Buffered())
	needed := in.asm.NeedKeyframe() || in.stale && !in.r.disk.isBacklogged()
	if needed && now.Sub(in.lastKeyframeRequest) >= keyframeRequestInterval || in.isKeyframeDue(now) {
		in.lastKeyframeRequest = now
		in.track.RequestKeyframe()
	}
}

// isKeyframeDue reports whether Config.KeyframeInterval has passed without a keyframe or a request.
func (in *input) isKeyframeDue(now time.Time) bool {
	every := in.r.cfg.KeyframeInterval
	return every > 0 && in.run.Kind == spool.Video && min(now.Sub(in.lastKeyframe), now.Sub(in.lastKeyframeRequest)) >= every
}

func (in *input) push(p *packet.Packet) {
	switch {
	case in.firstArrival.IsZero():
		in.firstArrival = p.Arrived
		if first := in.track.First(); in.fromStart && first != 0 && p.Seq > first { // the track had dropped its start
			in.addHole(spool.Hole{Reason: spool.Loss, Packets: []frames.Range{{First: first, Last: p.Seq - 1}}}, p.Arrived)
		}
	case in.discontinuous && in.cause != spool.Muted && p.Arrived.Sub(in.lastArrival) > reorderTimeout:
		// So many packets were lost that the track treated it as a sequence number
		// reset.
		in.addHole(spool.Hole{Reason: spool.Loss}, in.lastArrival)
	}
	in.lastArrival, in.discontinuous = p.Arrived, false
	in.asm.Push(p)
}

// restart flushes the assembler and replaces it with a new one.
func (in *input) restart(now time.Time) {
	in.asm.Flush()
	for u, ok := in.asm.Next(now); ok; u, ok = in.asm.Next(now) {
		// A frame that was only partly received lies beyond the end, so it is not a
		// hole.
		if cut := u.Data == nil && u.Missing == nil && u.Dropped == 1; !cut {
			in.add(u, now)
		}
	}
	in.restarted, in.discontinuous = now, true
	in.asm, _ = frames.New(in.config) // open has checked the codec
}

// close stops the input and leaves its remaining frames in in.run.
func (in *input) close(now time.Time) {
	in.stop()
	if in.awaitsAnswer(now) {
		in.answerDue = now
	}
	in.pull(now)
	if in.track.Backlog() > 0 {
		in.addHole(spool.Hole{Reason: spool.Loss}, now)
		in.r.omit(errLateAudio)
	}
	in.restart(now)
}

func (in *input) add(u frames.Unit, now time.Time) {
	switch {
	case u.Missing != nil:
		in.addHole(spool.Hole{Reason: spool.Loss, Packets: u.Missing, Frames: u.Dropped}, now)
	case u.Dropped == 0:
	case in.cause == spool.Muted && now.Sub(in.restarted) > unmuteKeyframeTimeout:
		in.addHole(spool.Hole{Reason: spool.NoKeyframe, Frames: u.Dropped}, in.restarted)
	case in.cause != "": // a loss or a mute lasts until the next keyframe
		in.addHole(spool.Hole{Reason: in.cause, Frames: u.Dropped}, now)
	case in.midstream && in.run.Track == nil && u.Data != nil && now.Sub(in.restarted) <= firstKeyframeTimeout:
		// No keyframe was cached: the video begins with this one.
	default:
		in.addHole(spool.Hole{Reason: spool.NoKeyframe, Frames: u.Dropped}, now)
	}
	if u.Data == nil {
		return
	}
	if u.Key {
		in.lastKeyframe = now
	}
	if in.run.Track == nil {
		in.run.Track = u.Track
	}
	if in.clock.stepsBack(uint32(u.Time)) {
		in.addHole(spool.Hole{Reason: spool.Jump}, now)
	}
	if u.Arrived.Sub(in.clock.arrived).Abs() < time.Millisecond {
		in.lastBatch = u.Arrived
	}
	u.Time = in.clock.extend(uint32(u.Time), u.Arrived)
	in.stale = in.r.disk.isBacklogged() || in.stale && !u.Key
	if in.stale {
		in.addHole(spool.Hole{Reason: spool.Disk, Frames: 1}, now)
		return
	}
	in.run.Units, in.cause = append(in.run.Units, u), ""
}

// addHole records a hole before the next frame.
func (in *input) addHole(h spool.Hole, now time.Time) {
	h.Before, h.Wall, in.cause = len(in.run.Units), in.r.wall(now), h.Reason
	if n := len(in.run.Holes); n > 0 {
		if last := &in.run.Holes[n-1]; last.Before == h.Before && last.Reason == h.Reason {
			last.Packets, last.Frames = append(last.Packets, h.Packets...), last.Frames+h.Frames
			return
		}
	}
	in.run.Holes = append(in.run.Holes, h)
}

// take returns the pending run, starts a new one, and reports whether the returned run
// has any frames or holes.
func (in *input) take(now time.Time) (spool.Run, bool) {
	run := in.run
	if len(run.Units) > 0 {
		run.Sync = in.clock.sync(in.track, now)
		run.Sync.Wall, run.Synced = in.r.wall(now), now
	}
	in.run.Units, in.run.Holes = make([]frames.Unit, 0, len(run.Units)+2), nil
	return run, len(run.Units)+len(run.Holes) > 0
}
