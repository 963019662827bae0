package dvr

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// clipPoll is how often a clip that ends now looks for its last piece.
	clipPoll = openLifetime / 2
	// A clip needs clipMemory bytes for its buffers, and frameMemory for each frame.
	clipMemory, frameMemory = 5 << 20, 56
)

var errNoKeyframe = problem.Newf("not-found", "The video has no keyframe in this range or the 10 minutes before it. Give the encoder a keyframe interval, and turn off intra refresh.")

// The tracks of a clip's movie.
const (
	videoTrack = iota
	audioTrack
)

// Clip returns the best video and the audio of a range that has both times. It begins at the keyframe
// before From, leaves out the gaps between spans, and stops at a change of codec: see Clip.Rest. Its reads use ctx.
func (v View) Clip(ctx context.Context, r Range) (*Clip, error) {
	clip, err := v.clip(ctx, r)
	return clip, v.explainEmpty(ctx, r, err)
}

func (v View) clip(ctx context.Context, r Range) (*Clip, error) {
	from, to := millisOf(r.From), millisOf(r.To)
	spans, err := v.within(ctx, from, to, nil)
	if err == nil {
		err = v.charge(clipMemory)
	}
	if err != nil {
		return nil, err
	}
	joiner, failure := clipJoiner{buffers: new(clipBuffers)}, errEmpty
	for i, s := range spans {
		next := to
		if i+1 < len(spans) {
			next = spans[i+1].from
		}
		if err := v.checkEnd(s, next); err != nil {
			return nil, err
		}
		if i > 0 {
			from = s.from
		}
		part, err := v.clipOf(ctx, s, from, to, joiner.buffers)
		if errors.Is(err, errEmpty) || errors.Is(err, errNoKeyframe) {
			failure = err
			continue
		} else if err != nil {
			return nil, err
		}
		before := joiner.size()
		isAdded := joiner.add(part)
		if before > 0 { // the samples were copied, and silence was added
			if err := v.charge((joiner.size() - before) * frameMemory); err != nil {
				return nil, err
			}
		}
		joiner.clip.Rest = part.Rest
		if !isAdded {
			joiner.clip.Rest = max(s.from, millisOf(joiner.clip.To)).time()
		}
		if !joiner.clip.Rest.IsZero() {
			break
		}
	}
	if joiner.clip == nil {
		return nil, failure
	}
	return joiner.finish()
}

// clipOf returns the clip of one span, without its Size.
func (v View) clipOf(ctx context.Context, s span, from, to millis, buffers *clipBuffers) (clip *Clip, err error) {
	v = v.of(s.source)
	entries, isCut, err := v.entries(ctx, s, from, to)
	if err != nil {
		return nil, err
	}
	start := slices.IndexFunc(entries, func(e entry) bool { return e.end() > from })
	if start < 0 {
		return nil, errEmpty
	}
	b := newClipBuilder(entries[start:], from, to)
	count := b.countFrames(entries)
	if err := v.charge(v.service.fetcher.growClipBuffers(buffers, entries) + count*frameMemory); err != nil {
		return nil, err
	}
	b.movie.Samples = make([]frames.Sample, 0, count)
	var x *index
	var indexMemory, charged int
	rest := to // where the frames begin that are left out
	if isCut {
		rest = entries[len(entries)-1].end()
	}
	for i, e := range entries {
		if i == 0 || e.chunk != entries[i-1].chunk {
			x, err = v.service.fetcher.indexWithTables(ctx, v.series, *e.chunk)
			if err != nil {
				return nil, err
			}
			indexMemory = int(x.size) + x.memory()
			b.movie.Sources = append(b.movie.Sources, &chunkReader{ctx, v.service.fetcher, v.series, *e.chunk, x.mediaSize, buffers})
		}
		b.to = to
		if i+1 < len(entries) { // dates overlap where they were corrected, and the next piece may depend on all of this one
			b.to = max(to, e.end()+1)
		}
		n := e.Number - e.chunk.first
		if n < 0 || n >= len(x.pieces) || len(b.movie.Sources) > math.MaxUint16 || !b.add(entry{&x.pieces[n], e.chunk, x}) {
			rest = e.Date
			break
		}
		if held := indexMemory + b.formatMemory; held > charged {
			if err := v.charge(held - charged); err != nil {
				return nil, err
			}
			charged = held
		}
	}
	clip, err = b.finish()
	if err != nil {
		return nil, err
	}
	clip.generation, clip.Grows = s.generation, s.open && to > max(v.now, s.to)
	if rest < min(to, s.to) {
		clip.Rest = rest.time()
	}
	return clip, nil
}

// AwaitPiece waits for the piece that contains a recent time, if the room is making it. Only a
// later View has that piece.
func (v View) AwaitPiece(ctx context.Context, t time.Time) {
	for at := min(millisOf(t), v.now); v.now.sub(at) < maxPieceLength; {
		s, err := v.last(ctx, at.add(-2*maxPieceLength), nil)
		if err != nil || !s.open || s.to >= at || s.chunks[len(s.chunks)-1].last >= s.to || retry.Sleep(ctx, clipPoll) != nil {
			break
		}
		v.now = millisOf(time.Now())
	}
}

// clipBuilder collects the samples of a clip. Until finish, their times are on the timeline.
type clipBuilder struct {
	from, to   millis
	renditions [2]string // by track; "" if there is none
	movie      frames.Movie

	started bool          // the leading track, which is the video if there is any, has a keyframe
	start   time.Duration // of that keyframe
	date    millis        // of start
	end     millis        // of the last piece that was used
	video   int           // the number of its samples
	format  *frames.Track // of its last sample

	audioFormats []timedFormat // of each piece
	formats      map[digest]*frames.Track
	formatMemory int // the bytes of formats
}

// newClipBuilder chooses the largest of the most complete video renditions in some entries.
func newClipBuilder(entries []entry, from, to millis) *clipBuilder {
	b := &clipBuilder{from: from, to: to, movie: frames.Movie{Tracks: make([]frames.Track, 2)}, formats: map[digest]*frames.Track{}}
	var best *usage
	for _, u := range usedRenditions(entries) {
		switch {
		case u.frames == 0:
		case u.format.isAudio():
			b.renditions[audioTrack] = u.name
		case best == nil || isBetterForClip(u, best):
			best, b.renditions[videoTrack] = u, u.name
		}
	}
	return b
}

// isBetterForClip compares two video renditions. Of two with the same size, the first is the original.
func isBetterForClip(u, earlier *usage) bool {
	area := func(u *usage) int { return u.format.Track.Width * u.format.Track.Height }
	return cmp.Or(cmp.Compare(u.duration, earlier.duration), area(u)-area(earlier)) > 0
}

func (b *clipBuilder) countFrames(entries []entry) (count int) {
	for _, e := range entries {
		for _, name := range b.renditions {
			if m := e.find(name); m != nil {
				count += m.Frames
			}
		}
	}
	return count
}

// add appends the frames of a piece, and reports whether the clip continues.
func (b *clipBuilder) add(e entry) bool {
	if b.changesAudioCodec(e) && e.Date > b.from {
		return false
	}
	if m := e.find(b.renditions[videoTrack]); m != nil {
		track := e.format(m).Track
		if b.started && track.Codec != b.format.Codec {
			if e.Date > b.from {
				return false
			}
			b.started = false
		}
		b.addVideo(e, m, b.shared(track))
	}
	if m := e.find(b.renditions[audioTrack]); m != nil && m.Frames > 0 {
		b.audioFormats = append(b.audioFormats, timedFormat{b.firstAudioTime(e, m), b.shared(e.format(m).Track)})
		for f := range m.frames {
			sample, date := b.sample(e, m, f, audioTrack)
			if b.renditions[videoTrack] == "" && (!b.started || date <= b.from) {
				b.restart(sample, date)
			}
			if date < b.to {
				b.movie.Samples = append(b.movie.Samples, sample)
			}
		}
	}
	b.end = min(e.end(), b.to)
	return true
}

// addVideo appends the frames up to the last one that is shown before the end. Those between may
// be shown later, but it depends on them.
func (b *clipBuilder) addVideo(e entry, m *media, track *frames.Track) {
	last := -1
	list := slices.Collect(m.frames)
	for i, f := range list {
		if _, date := b.sample(e, m, f, videoTrack); date < b.to {
			last = i
		}
	}
	for _, f := range list[:last+1] {
		sample, date := b.sample(e, m, f, videoTrack)
		if f.Key && (!b.started || date <= b.from) {
			b.restart(sample, date)
			b.movie.Tracks[videoTrack], b.format = *track, track
		}
		if !b.started || sample.Time < b.start { // it refers to frames before the keyframe
			continue
		}
		if track != b.format {
			b.movie.Changes, b.format = append(b.movie.Changes, frames.Change{Track: videoTrack, From: b.video, To: track}), track
		}
		b.movie.Samples = append(b.movie.Samples, sample)
		b.video++
	}
}

// shared returns the same pointer for equal formats, also in different chunks.
func (b *clipBuilder) shared(t frames.Track) *frames.Track {
	key := formatDigest(t)
	if b.formats[key] == nil {
		b.formats[key] = &t
		b.formatMemory += entryOverhead + cap(t.Config)
	}
	return b.formats[key]
}

func formatDigest(t frames.Track) digest {
	config := t.Config
	t.Config = nil
	return sha256.Sum256(append(fmt.Append(nil, t), config...))
}

func (b *clipBuilder) sample(e entry, m *media, f segmenter.Frame, track uint8) (s frames.Sample, date millis) {
	at := rtptime.Duration(f.Time, int64(e.format(m).Track.Rate))
	s = frames.Sample{Time: at, Offset: m.Offset + int64(f.Offset), Size: uint32(f.Size), Source: uint16(len(b.movie.Sources) - 1), Track: track, Key: f.Key}
	return s, e.Date.add((at - e.Position).Round(time.Millisecond))
}

// restart makes a keyframe the beginning of the clip.
func (b *clipBuilder) restart(key frames.Sample, date millis) {
	b.started, b.start, b.date, b.video, b.movie.Changes = true, key.Time, date, 0, nil
	b.movie.Samples = slices.DeleteFunc(b.movie.Samples, func(s frames.Sample) bool { return s.Track == key.Track || s.Time < b.earliest() })
}

// earliest returns the time from which the clip has audio. That may begin before the video.
func (b *clipBuilder) earliest() time.Duration { return b.start - max(0, b.date.sub(b.from)) }

func (b *clipBuilder) finish() (*Clip, error) {
	m := &b.movie
	m.Samples = slices.DeleteFunc(m.Samples, func(s frames.Sample) bool { return s.Time < b.earliest() })
	b.describeAudio()
	if !b.started {
		return nil, errNoKeyframe
	} else if len(m.Samples) == 0 {
		return nil, errEmpty
	}
	origin := slices.MinFunc(m.Samples, func(a, b frames.Sample) int { return cmp.Compare(a.Time, b.Time) }).Time
	for i := range m.Samples {
		m.Samples[i].Time -= origin
	}
	m.Created = b.date.add(origin - b.start).time()
	return &Clip{From: m.Created, To: b.end.time(), movie: m}, nil
}
