package dvr

import (
	"slices"
	"time"
)

// absence is a node, or the store, that could not be listed, and the times of the media that may be
// missing for that reason. They are equal if none is.
type absence struct {
	holder   string
	from, to millis
}

// absenceFrom returns the absence of a holder that may have any chunk of a folder.
func absenceFrom(holder string, f folder) absence {
	return absence{holder, f.start(), f.start().add(day + chunkLength + maxPieceLength)}
}

// start returns the beginning of the folder's day.
func (f folder) start() millis {
	t, _ := time.Parse(time.DateOnly, f.day) // every folder has a valid day
	return millisOf(t)
}

type absences []absence

// holders returns the sorted names of the absent, without those whose media ends before a time.
func (list absences) holders(since millis) (names []string) {
	for _, a := range list {
		if a.to > since || a.holder == storeName {
			names = append(names, a.holder)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// check returns an error if media between two times may be missing.
func (list absences) check(from, to millis) (err error) {
	for _, a := range list {
		switch {
		case max(from, a.from) >= min(to, a.to):
		case a.holder == storeName:
			return errStore
		case err == nil:
			err = errUnreachable(a.holder)
		}
	}
	return err
}

// checkStart returns an error if media between a time and the start of a span may be missing.
func (v View) checkStart(s span, from millis) error {
	if s.startsAtCutoff {
		return nil
	}
	return s.absent.check(max(from, v.cutoff), s.from)
}

// checkEnd returns an error if media between the end of a span and a time may be missing.
func (v View) checkEnd(s span, to millis) error {
	if s.isWritten {
		return nil
	}
	return s.absent.check(s.to, min(to, v.now))
}

// hasFirstPiece reports whether the span begins its generation, so that no chunk can come before it.
func (s span) hasFirstPiece() bool { return s.chunks[0].first == 0 }
