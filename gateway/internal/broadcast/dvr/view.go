package dvr

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// maxLoads is how many indexes one request reads at a time.
	maxLoads = 8
	// maxEntries limits the pieces of a playlist or clip. Twelve hours have about 7,200.
	maxEntries = 50_000
	// entryMemory estimates the bytes that a request needs for each piece, besides its index.
	entryMemory = 300

	// maxKeyframeAge is how far before its start a playlist or clip looks for a keyframe.
	maxKeyframeAge = 10 * time.Minute

	viewLifetime = time.Second
)

// Sight says which spans a caller may see.
type Sight struct{ Public, Private, Locked bool }

func (s Sight) includes(a Audience) bool {
	return a == Public && s.Public || a == Private && s.Private || a == Locked && s.Locked
}

// Covers reports whether s includes all that other does.
func (s Sight) Covers(other Sight) bool {
	return (s.Public || !other.Public) && (s.Private || !other.Private) && (s.Locked || !other.Locked)
}

// View is a room's past as one request may see it. The errors of its methods are problems, or
// those of their context and of charge.
type View struct {
	service *Service
	room    cluster.Room
	sources []policy // the series that the room serves
	series  series   // the one that is being read
	sight   Sight
	charge  func(bytes int) error
	now     millis
	cutoff  millis
}

// View returns the past of a room with dvr. charge is told of the memory that the request holds, from
// several goroutines.
func (s *Service) View(room cluster.Room, sight Sight, charge func(bytes int) error) View {
	now := time.Now()
	sources := policiesOf(s.node.Registry, room)
	return View{service: s, room: room, sources: sources, series: seriesOf(room), sight: sight, charge: charge, now: millisOf(now), cutoff: cutoff(room.DVR, sources, now)}
}

// Range selects the first span that overlaps it. A zero time is unbounded, and the zero Range
// selects the last span.
type Range struct{ From, To time.Time }

// Span is an unbroken stretch of one generation.
type Span struct {
	From, To time.Time
	Open     bool // it may grow
	Audience Audience
	Bytes    int64 // of its chunks, without what has expired or was erased
}

// span is a run of chunks whose pieces follow each other.
type span struct {
	stream
	source   *policy
	chunks   []heldChunk
	from, to millis // to omits the filler at the end; from may be before the cutoff
	open     bool

	absent         absences // of the listings in which it was found
	startsAtCutoff bool     // the chunk before it is hidden
	isWritten      bool     // a node that has responded is adding to it
}

// timeline is all spans of a room that some callers see.
type timeline struct {
	spans       []Span
	unreachable []string
}

// Spans returns the spans that overlap a range, the oldest first, and the nodes whose chunks
// are missing.
func (v View) Spans(ctx context.Context, r Range) (list []Span, unreachable []string, err error) {
	key := viewKey{series: v.series, revision: v.room.Revision, sight: v.sight}
	all, err := shared(ctx, v, v.service.timelines, key, func(ctx context.Context, v View) (timeline, int, error) {
		spans, absent, err := v.spans(ctx, v.cutoff, v.now, nil)
		result := timeline{make([]Span, len(spans)), absent.holders(v.cutoff)}
		for i, s := range spans {
			from := max(s.from, v.cutoff)
			result.spans[i] = Span{From: from.time(), To: s.to.time(), Open: s.open, Audience: s.audience}
			for _, c := range s.chunks {
				result.spans[i].Bytes += c.bytesFrom(from)
			}
		}
		return result, sliceMemory(result.spans), err
	})
	for _, s := range all.spans {
		if s.To.After(r.From) && (r.To.IsZero() || s.From.Before(r.To)) {
			list = append(list, s)
		}
	}
	return list, all.unreachable, err
}

// viewKey has all that a result depends on, besides the chunks.
type viewKey struct {
	series
	revision uint64 // of the room
	sight    Sight

	// These are set only for a playlist.
	stream   stream // zero for an index
	variant  variantKey
	from, to millis // 0 if absent
}

// variantKey tells the media playlists of a stream apart.
type variantKey struct {
	rendition string
	target    int // seconds
}

// shared returns the result of load, which equal requests share for viewLifetime. The size of the
// result is in bytes.
func shared[V any](ctx context.Context, v View, c *cache[viewKey, V], key viewKey, load func(context.Context, View) (value V, size int, err error)) (V, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	charge := v.charge
	v.charge = func(bytes int) error {
		err := charge(bytes)
		if err != nil {
			cancel(err) // the requests that wait for this one must not get its refusal
		}
		return err
	}
	return c.get(ctx, key, func() (loaded[V], error) {
		value, size, err := load(ctx, v)
		return loaded[V]{value, size, viewLifetime}, cmp.Or(context.Cause(ctx), err)
	})
}

// spansOf returns a source's spans of the days between two times, which do not overlap, the oldest first.
// only, unless nil, limits them to one stream.
func (v View) spansOf(ctx context.Context, source *policy, from, to millis, only *stream) (list []span, absent absences, err error) {
	from, to = max(from, v.cutoff), min(to, v.now)
	if from > to || v.sight == (Sight{}) {
		return nil, nil, nil
	}
	days, err := v.service.lister.list(ctx, v.series, from.add(-maxKeyframeAge), to, v.charge)
	if err == nil {
		err = v.service.turn.acquire(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	defer v.service.turn.release()
	all := merge(days)
	latest := map[stream]int{} // the index of each stream's last span
	var hidden chunk           // the last one before the cutoff
	for _, c := range all.chunks {
		st, hiddenBefore := source.shown(c.chunkID), source.hiddenBefore(c.chunk, v.now)
		if !v.sight.includes(st.audience) || only != nil && st != *only {
			continue
		}
		if c.last < max(v.cutoff, hiddenBefore) {
			hidden = c.chunk
			continue
		}
		i, known := latest[c.stream]
		if !known || list[i].stream != st || !list[i].continuesWith(c) {
			if known {
				list[i].open = false
			}
			i, latest[c.stream] = len(list), len(list)
			list = append(list, span{stream: st, source: source, from: max(c.from, hiddenBefore), to: c.from, open: slices.Contains(all.open, st)})
			list[i].startsAtCutoff = c.from < hiddenBefore || c.stream == hidden.stream && c.first == hidden.first+hidden.count
		}
		list[i].chunks = append(list[i].chunks, c)
		if c.to > c.from {
			list[i].to = c.to
		}
	}
	// A generation begins with a cached keyframe, which the previous one has too.
	end, kept := millis(0), list[:0]
	for _, s := range list {
		s.from = max(s.from, end)
		s.isWritten = s.open && v.now.sub(s.chunks[len(s.chunks)-1].last) < 3*maxPieceLength
		if s.to > max(s.from, v.cutoff) {
			kept, end = append(kept, s), s.to
		}
	}
	if n := len(kept); n > 0 && v.now.sub(end) < 2*chunkLength && v.isOwnerAmong(all.absent.holders(v.cutoff)) {
		kept[n-1].open = true // the owner may be adding to it
	}
	return kept, all.absent, nil
}

func (v View) isOwnerAmong(nodes []string) bool {
	if len(nodes) == 0 {
		return false
	}
	owner, isRemote := v.service.node.RemoteOwner(v.room.Name)
	return isRemote && slices.Contains(nodes, owner) && v.service.node.Alive(owner)
}

func (s span) continuesWith(next heldChunk) bool {
	last := s.chunks[len(s.chunks)-1]
	return next.first == last.first+last.count
}

// within returns the spans that overlap a range. It fails if there is none, or earlier media may be missing.
func (v View) within(ctx context.Context, from, to millis, only *stream) ([]span, error) {
	spans, absent, err := v.spans(ctx, from, to, only)
	spans = slices.DeleteFunc(spans, func(s span) bool { return s.to <= from || max(s.from, v.cutoff) >= to })
	if len(spans) == 0 {
		return nil, cmp.Or(err, absent.check(max(from, v.cutoff), to), errEmpty)
	}
	return spans, v.checkStart(spans[0], from)
}

// first is within for the first span.
func (v View) first(ctx context.Context, from, to millis, only *stream) (span, error) {
	spans, err := v.within(ctx, from, to, only)
	if len(spans) == 0 {
		return span{}, err
	}
	return spans[0], err
}

// last returns the last span that reaches beyond a time.
func (v View) last(ctx context.Context, from millis, only *stream) (span, error) {
	spans, absent, err := v.spans(ctx, from, v.now, only)
	if n := len(spans); n > 0 && spans[n-1].to > from {
		return spans[n-1], nil
	}
	return span{}, cmp.Or(err, absent.check(max(from, v.cutoff), v.now), errEmpty)
}

// entry is a piece with its chunk.
type entry struct {
	*piece
	chunk *heldChunk
	index *index
}

func (e entry) format(m *media) *format { return &e.index.formats[m.Format] }

// entries is like overlapping, but begins with a keyframe if there is one within maxKeyframeAge.
func (v View) entries(ctx context.Context, s span, from, to millis) (list []entry, isCut bool, err error) {
	list, isCut, err = v.overlapping(ctx, s, from, to)
	if err != nil || list[0].startsWithKey {
		return list, isCut, err
	}
	first := list[0]
	earlier, _, err := v.overlapping(ctx, s, first.Date.add(-maxKeyframeAge), first.Date)
	if err != nil && !errors.Is(err, errEmpty) {
		return nil, false, err
	}
	if n := len(earlier); n > 0 && earlier[n-1].Number == first.Number-1 {
		for i, e := range slices.Backward(earlier) {
			if e.startsWithKey {
				return slices.Concat(earlier[i:], list), isCut, nil
			}
		}
	}
	if s.hasFirstPiece() {
		return list, isCut, nil
	}
	return list, isCut, v.checkStart(s, first.Date.add(-maxKeyframeAge))
}

// index returns the index of a chunk. It updates c if that has grown and moved to the store, where
// it has another name than in the listing.
func (v View) index(ctx context.Context, c *heldChunk) (*index, error) {
	x, err := v.service.fetcher.index(ctx, v.series, *c)
	if !errors.Is(err, errGone) || c.holder == storeName || v.service.lister.store == nil {
		return x, err
	}
	moved, err := v.service.lister.relocate(ctx, v.series, *c)
	if err != nil {
		return nil, err
	}
	c.chunk, c.holder = moved.chunk, moved.holder
	return v.service.fetcher.index(ctx, v.series, *c)
}

// overlapping returns the consecutive pieces of a span that overlap a range. isCut reports that later
// pieces cannot follow them, because of a limit or a damaged chunk.
func (v View) overlapping(ctx context.Context, s span, from, to millis) (list []entry, isCut bool, err error) {
	v, from, to = v.of(s.source), max(from, s.from), min(to, s.to)
	var chunks []*heldChunk
	count := 0
	for i := range s.chunks {
		c := &s.chunks[i]
		if c.from < to && c.last.add(maxPieceLength) > from && !isCut {
			chunks, count = append(chunks, c), count+c.count
			isCut = count >= maxEntries
		}
	}
	if err := v.charge(count * entryMemory); err != nil {
		return nil, false, err
	}
	indexes := make([]*index, len(chunks))
	if err := forEach(ctx, len(chunks), maxLoads, func(i int) (err error) {
		indexes[i], err = v.index(ctx, chunks[i])
		if errors.Is(err, errGone) { // it was deleted after it was listed
			indexes[i] = new(index)
		} else if err != nil {
			return err
		}
		return v.charge(indexes[i].memory()) // the request may hold it for longer than the cache does
	}); err != nil {
		return nil, false, err
	}
	list = make([]entry, 0, count)
	for i, x := range indexes {
		earliest := max(v.cutoff, s.source.hiddenBefore(chunks[i].chunk, v.now))
		for j := range x.pieces {
			if p := &x.pieces[j]; p.Date >= earliest && p.end() > from && p.Date < to {
				list = append(list, entry{p, chunks[i], x})
			}
		}
		if len(x.pieces) < chunks[i].count && len(list) > 0 {
			return list, true, nil
		}
	}
	if len(list) == 0 {
		return nil, false, errEmpty
	}
	return list, isCut, nil
}
