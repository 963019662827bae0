package segmenter

import (
	"cmp"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// frameOverhead is the memory that a queued frame uses besides its data.
	frameOverhead = 128
	// keyframeAfter is the age of a GOP at which a keyframe is requested, so that a piece has two.
	keyframeAfter           = 2600 * time.Millisecond
	keyframeRequestInterval = time.Second
)

// frame is a frame of audio or video.
type frame struct {
	at      time.Duration // presentation time
	media   time.Duration // the same by the track's own clock
	arrived time.Duration
	data    []byte
	packet  playout.PacketID
	track   *frames.Track
	format  *cmaf.Format // nil for audio that has just been read

	key       bool
	reordered bool // it is shown before an earlier frame
	filler    bool
	unlisted  bool // it is filler that clips leave out
}

// size returns the bytes that a frame keeps in memory. Each keyframe may have a format of its own.
func (f frame) size() int {
	if f.key && f.format != nil {
		return frameOverhead + len(f.data) + f.format.Size()
	}
	return frameOverhead + len(f.data)
}

// input reads one track.
type input struct {
	track        *sfu.Track
	reader       *frameio.Reader
	packets      playout.PacketID // of the track
	session      string           // of the program when it was opened
	opened       time.Duration
	isFresh      bool // it begins with a new publisher's first frame, so none may be skipped
	isContinuous bool // see sfu.TrackConfig
	hasKeyframe  bool // one that it may begin with has been read
	isFlushed    bool // no more frames will be read
	clock        trackClock
	batch        []frame // those that have been read and not used

	described    *frames.Track
	describer    cmaf.Describer
	format       *cmaf.Format
	err          error // why the video has no format
	first, ticks int64 // the timestamps of the first frame and of the last

	lastKey, requested time.Duration // when a keyframe last arrived, and when one was requested
}

// inputs opens and reads tracks.
type inputs struct {
	epoch     time.Time
	account   *memory.Account
	isAllowed func(arrived time.Time) bool
	wasErased func(arrived time.Time) bool
	// These describe the program, for the tracks that are opened next.
	session    string
	isFresh    bool
	audioSince time.Time
}

// open starts reading a track. It returns nil if track is nil or its codec is unknown.
func (s *inputs) open(track *sfu.Track) *input {
	if track == nil {
		return nil
	}
	offer := track.Offer()
	isAudio := offer.Kind == "audio"
	if isAudio {
		track.DemandSince(s.audioSince)
	}
	reader, err := frameio.TapForStorage(track, s.account, func() uint64 {
		switch {
		case isAudio:
			return track.Before(s.audioSince)
		case s.isFresh:
			return max(track.First(), 1) - 1
		}
		return 0
	})
	if err != nil {
		return nil
	}
	now := time.Since(s.epoch)
	return &input{
		track: track, reader: reader, packets: playout.PacketOf(track, 0), isContinuous: offer.Continuous,
		session: s.session, opened: now, isFresh: s.isFresh, lastKey: now,
	}
}

// read adds the frames that are ready to the batch of an input.
func (s *inputs) read(in *input) {
	for f, ok := in.reader.Poll(); ok; f, ok = in.reader.Poll() {
		if in.described == nil {
			in.first = f.Time
		}
		in.described, in.ticks = cmp.Or(f.Track, in.described), f.Time
		arrived := f.Arrived.Sub(s.epoch)
		if f.Key && in.described.Kind != "audio" {
			in.format, in.err = in.describer.Describe(in.described, f.Rotation)
			in.lastKey = arrived
			in.hasKeyframe = in.hasKeyframe || !s.wasErased(f.Arrived)
			f.Key = in.hasKeyframe
		}
		if in.err == nil && s.isAllowed(f.Arrived) {
			in.batch = append(in.batch, frame{
				media: in.mediaTime(f.Time), arrived: arrived, data: f.Data, packet: in.packets.At(f.Time), track: in.described, format: in.format, key: f.Key,
			})
		}
	}
	now := time.Now()
	if moment, reported, ok := in.track.Moment(now); ok && in.described != nil {
		in.clock.isReported, in.clock.wasReported = reported, in.clock.wasReported || reported
		// The estimate before this one tells how often the timestamps have wrapped in a long mute.
		expected := in.ticks
		if len(in.batch) == 0 {
			expected = in.first + rtptime.Ticks(now.Sub(s.epoch)-in.clock.zero, int64(in.described.Rate))
		}
		in.clock.zero = now.Sub(s.epoch) - in.mediaTime(expected+int64(int32(moment-uint32(expected))))
	}
}

func (in *input) mediaTime(ticks int64) time.Duration {
	return rtptime.Duration(ticks-in.first, int64(in.described.Rate))
}

// reads reports whether in reads a track, or both are nil.
func (in *input) reads(track *sfu.Track) bool {
	return in == nil && track == nil || in != nil && in.track == track
}

// readUntil returns the time of the newest frame, including those of the batch that had arrived by some time.
func (in *input) readUntil(arrived time.Duration) time.Duration {
	newest := in.clock.newest
	for _, f := range in.batch {
		if f.arrived <= arrived {
			newest = max(newest, f.media)
		}
	}
	return newest + in.clock.offset
}

// flush makes the last frames of the track ready.
func (in *input) flush() {
	in.reader.Flush()
	in.isFlushed = true
}

func (in *input) clearBatch() {
	clear(in.batch)
	in.batch = in.batch[:0]
}

// requestKeyframe asks the publisher for a keyframe, unless it was asked recently.
func (in *input) requestKeyframe(now time.Duration) {
	if now-in.requested >= keyframeRequestInterval {
		in.requested = now
		in.track.RequestKeyframe()
	}
}

// close stops reading. in may be nil.
func (in *input) close() {
	if in != nil {
		in.reader.Close()
		*in = input{clock: in.clock} // it may remain the leader, and must not keep its track's packets in memory
	}
}
