package dvr

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// A View has several sources if its room has adopted orphans, or has begun a new series after a wrong
// clock. Adopted video counts as locked whatever its chunks say, because the room may have had
// another owner.

// isAdopted reports whether the chunk that begins at a time was an orphan.
func (p *policy) isAdopted(from millis) bool { return p.adopted || from < millisOf(p.record.Adopted) }

// shown returns the stream under which a chunk of the series appears.
func (p *policy) shown(id chunkID) stream {
	if p.isAdopted(id.from) {
		id.audience = Locked
	}
	return id.stream
}

// storedAs is the inverse of shown.
func (p *policy) storedAs(from millis, st stream) []stream {
	switch {
	case !p.isAdopted(from):
		return []stream{st}
	case st.audience == Locked:
		return []stream{{Public, st.generation}, {Private, st.generation}, st}
	}
	return nil
}

// of returns a View that reads the chunks of one source.
func (v View) of(source *policy) View {
	v.series = source.series
	return v
}

// spans is spansOf for all sources.
func (v View) spans(ctx context.Context, from, to millis, only *stream) (list []span, absent absences, err error) {
	for _, source := range v.sources {
		if source.adopted && !v.sight.Locked {
			continue
		}
		spans, missing, err := v.of(&source).spansOf(ctx, &source, from, to, only)
		if err != nil {
			return nil, nil, err
		}
		list, absent = append(list, spans...), append(absent, missing...)
	}
	slices.SortStableFunc(list, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	end, kept := millis(0), list[:0]
	for _, s := range list {
		s.from, s.absent = max(s.from, end), absent
		if s.to > s.from {
			kept, end = append(kept, s), s.to
		}
	}
	return kept, absent, nil
}

// Open returns a media file that a playlist names. Its reads use ctx.
func (v View) Open(ctx context.Context, streamName, file string) (File, error) {
	st, ok := parseStream(streamName)
	if !ok || !v.sight.includes(st.audience) {
		return File{}, errGone
	}
	name, _ := parseFileName(file) // open refuses a malformed name
	var failure error
	for _, source := range v.sources {
		for _, stored := range source.storedAs(name.chunk, st) {
			f, err := v.of(&source).open(ctx, &source, stored, file)
			if err == nil {
				f.Audience = st.audience
				return f, nil
			}
			if failure == nil && !errors.Is(err, errGone) {
				failure = err
			}
		}
	}
	if failure == nil {
		failure = errGone
	}
	return File{}, failure
}
