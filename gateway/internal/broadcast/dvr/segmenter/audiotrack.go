package segmenter

import (
	"cmp"
	"context"
	"hash/crc32"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	maxAudioFrame = 200 * time.Millisecond
	// maxJitter limits how far uneven timestamps may be from the samples, without counting as a hole.
	maxJitter = 200 * time.Millisecond
	// maxTakeoverError is how far the times of two sessions of one encoder may differ.
	maxTakeoverError = 50 * time.Millisecond
	// firstReportWait is how long new audio waits for sender reports. Encoders send one each second, or none.
	firstReportWait = 2 * time.Second
)

// audioTrack turns the frames of successive inputs into one stream without holes.
//
// The first frame decides the stored format: AAC stays as it is. Other formats are converted to that
// one, because few players follow a change within a clip. Without ffmpeg, the stored format changes.
// With keepsOpus, Opus stays as it is too, and a change between it and AAC ends the generation.
type audioTrack struct {
	timeline  *timeline
	keepsOpus bool
	silenced  *playout.SilenceLog
	converter converter
	queue     audioQueue
	input     *input // may be nil

	source   *frames.Track // of the last frame, or what is expected; nil without audio
	format   *cmaf.Format  // in which that is stored
	isChosen bool          // a publisher's frame has decided the format
	end      time.Duration // of the last frame or silence; 0 before the muxer has begun
	first    time.Duration // the time of the publisher's first frame
	reached  time.Duration // the end of the publisher's last frame
	last     *input        // of that frame
	arrived  time.Duration // likewise
	jitter   time.Duration
	delay    time.Duration // from the time of the input's last frame, by its own clock, to its arrival
	recent   [8]uint32     // checksums of the publisher's last frames, the newest first
}

func (a *audioTrack) exists() bool { return a.source != nil }

// expect makes the track silent until its first frame.
func (a *audioTrack) expect(ctx context.Context, source *frames.Track) {
	if a.choose(ctx, source) {
		a.source = &a.format.Track
	}
}

// choose sets the stored format for frames of a track, and reports whether there is one.
func (a *audioTrack) choose(ctx context.Context, source *frames.Track) bool {
	stored := source
	switch isAAC := source.Codec == frames.AAC; {
	case a.isChosen && playout.SameAudio(source, &a.format.Track):
		return true
	case isAAC && !a.isChosen:
	case a.keepsOpus && source.Codec == frames.Opus:
		stored = playout.OpusTrack()
	case !a.converter.isAvailable(ctx):
		if source.Codec == frames.Opus {
			stored = playout.OpusTrack()
		} else if !isAAC {
			return false
		}
	case a.isChosen && a.format.Track.Codec == frames.AAC:
		return true
	case !isAAC:
		stored = playout.AACTrack(playout.DefaultAAC())
	}
	format, err := cmaf.NewAudioFormat(*stored)
	if err == nil && !format.Equal(a.format) {
		a.format = format
	}
	return err == nil
}

// canContinue reports whether a generation that has stored a format, which may be nil, can go on with
// the audio that is expected. It cannot if the nodes of a handover differ in whether they keep Opus.
func (a *audioTrack) canContinue(ctx context.Context, stored *frames.Track) bool {
	if stored == nil || !a.exists() || stored.Codec == a.format.Track.Codec {
		return true
	}
	return !a.keepsOpus && (stored.Codec == frames.AAC || !a.converter.isAvailable(ctx))
}

// deliver takes the frames that have been read.
func (a *audioTrack) deliver(ctx context.Context, video *videoFeed, now time.Duration) {
	in := a.input
	if in == nil || a.awaitsReports(video, now) {
		return
	}
	for i, f := range in.batch {
		if !a.resolveHalt(in.batch[i:], video.current, now) {
			in.batch = slices.Delete(in.batch, 0, i)
			return
		}
		a.delay = f.arrived - f.media
		if i == 0 {
			a.timeline.leadWithAudio(in)
		}
		duration := f.track.Duration(f.data)
		if duration <= 0 || duration > maxAudioFrame || f.track != a.source && !a.choose(ctx, f.track) {
			continue
		}
		a.timeline.place(in, &f, now)
		a.source, a.isChosen, a.end = f.track, true, cmp.Or(a.end, f.at)
		if a.skipHandedOver(f) {
			continue
		}
		if a.end < a.timeline.limit && a.align(ctx, f, duration, video.main.reached) {
			f.at, a.first = a.end, cmp.Or(a.first, a.end)
			a.timeline.observe(f)
			a.emit(ctx, playout.AudioFrame{Duration: duration, Data: f.data, Packet: f.packet})
			a.reached, a.last, a.arrived, a.jitter = a.end, in, f.arrived, max(0, a.jitter-duration/100)
			copy(a.recent[1:], a.recent[:])
			a.recent[0] = crc32.ChecksumIEEE(f.data)
		}
	}
	in.clearBatch()
}

// awaitsReports reports whether the input's first frames must wait for the sender reports of both tracks.
// Arrivals would misplace them, because a picture to which B-frames refer arrives before its time.
// The video leads meanwhile, so it needs no correction afterwards.
func (a *audioTrack) awaitsReports(video *videoFeed, now time.Duration) bool {
	in := a.input
	if in.clock.started || in.isFlushed || len(in.batch) == 0 || !video.main.exists() {
		return false
	}
	other := cmp.Or(video.current, video.target)
	isReported := in.clock.isReported && other != nil && other.clock.isReported
	return !isReported && now-in.batch[0].arrived < firstReportWait && len(in.batch) < maxHeldFrames
}

// align makes the stream end where the input's next frame begins, by adding silence or by moving the
// timeline. It returns false if other audio has taken that frame's place.
func (a *audioTrack) align(ctx context.Context, f frame, duration, videoReached time.Duration) bool {
	in, at, silence := a.input, f.at, playout.Silence(a.source).Duration
	isUnbroken := a.last == in && a.reached == a.end
	tolerance := silence / 2
	if isUnbroken {
		tolerance = max(tolerance, playout.MaxAudioDrift)
	}
	switch overlap := a.end - at; {
	case overlap < -tolerance-a.jitter:
		a.fill(ctx, at+silence/2)
	case overlap <= playout.MaxAudioDrift && isUnbroken:
		return true
	case isUnbroken: // the samples are faster than the timestamps, or those are uneven
		a.jitter = min(a.jitter+overlap-playout.MaxAudioDrift, maxJitter)
		at += playout.MaxAudioDrift
	case overlap <= tolerance:
	case videoReached > a.end+shortWait/2, a.last != in && (!in.isFresh || a.isRepeated(f)):
		if a.last == in { // the first frames of another input may overlap what has been stored
			a.silenced.AddLate(duration)
		}
		return false
	}
	if isUnbroken && a.reached == a.end || (a.end-at).Abs() > playout.MaxAudioDrift {
		a.timeline.move(in, a.end-at)
	}
	return true
}

// skipHandedOver reports whether the previous owner has stored a frame, which times cannot tell exactly.
// After that node's last frame, the input continues the stream without a hole.
func (a *audioTrack) skipHandedOver(f frame) bool {
	isSilence := a.recent[0] == a.recent[1]
	if a.last != nil || isSilence || (a.end-f.at).Abs() > 2*maxTakeoverError {
		return false
	}
	age := slices.Index(a.recent[:], crc32.ChecksumIEEE(f.data))
	if age == 0 {
		a.last, a.reached, a.arrived, a.jitter = a.input, a.end, f.arrived, maxTakeoverError
	}
	return age >= 0
}

// isRepeated reports whether a new session's frame, which overlaps the stream, has been stored. A publisher
// that moves to another node sends some audio twice. One that reconnects may begin with a burst.
func (a *audioTrack) isRepeated(f frame) bool {
	overlap := a.end - f.at
	if a.last != nil && overlap <= maxTakeoverError {
		return slices.Contains(a.recent[:], crc32.ChecksumIEEE(f.data))
	}
	return f.arrived <= a.arrived || overlap < maxOverlap && f.arrived-a.arrived < maxOverlap/2
}

// fill adds silence up to a time.
func (a *audioTrack) fill(ctx context.Context, until time.Duration) {
	if a.end >= until {
		return
	}
	for silence := playout.Silence(a.source); a.end+silence.Duration <= until; {
		a.emit(ctx, silence)
	}
}

func (a *audioTrack) emit(ctx context.Context, f playout.AudioFrame) {
	f.At, a.end = a.end, a.end+f.Duration
	if a.format.Track.Codec == frames.AAC && !playout.SameAudio(a.source, &a.format.Track) {
		a.converter.write(a.source, a.format, f)
		return
	}
	a.converter.finish(ctx, &a.queue)
	a.queue.push(storedAudio{f, a.format, !a.isChosen})
}
