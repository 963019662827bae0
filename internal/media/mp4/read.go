package mp4

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// maxMoovSize limits the memory that Read uses for tables. It is enough for a week of
// media.
const maxMoovSize = 512 << 20

var errForeign = errors.New("mp4: file is damaged or was not written by this package")

// Read parses the tables of a file produced by Write, without reading the samples.
// Writing the returned Movie reproduces the file. A truncated file is an error.
func Read(r io.ReaderAt, size int64) (*frames.Movie, error) {
	moov, err := readMoov(r, size)
	if err != nil {
		return nil, err
	}
	m := &frames.Movie{Sources: []io.ReaderAt{r}}
	mvhd := find(moov, "mvhd")
	if created := mvhd.wide(mvhd.version()); created > 0 {
		m.Created = time.Unix(created-secondsFrom1904To1970, 0).UTC()
	}
	for kind, trak := range childBoxes(moov) {
		if kind != "trak" {
			continue
		}
		if len(m.Tracks) > 0xFF {
			return nil, errForeign
		}
		entries, err := readEntries(trak, len(m.Tracks))
		if err != nil {
			return nil, err
		}
		if err := readSamples(m, entries, trak); err != nil {
			return nil, err
		}
		m.Tracks = append(m.Tracks, *entries[0])
	}
	if len(m.Samples) == 0 {
		return nil, errForeign
	}
	slices.SortStableFunc(m.Samples, func(a, b frames.Sample) int { return cmp.Compare(a.Offset, b.Offset) })
	for i := range m.Samples {
		if s := &m.Samples[i]; s.Offset > size-int64(s.Size) {
			return nil, fmt.Errorf("mp4: track %d: sample at %v: the file ends before byte %d", s.Track, s.Time, s.Offset+int64(s.Size))
		}
	}
	return m, nil
}

// readMoov reads the second box, which is moov.
func readMoov(r io.ReaderAt, size int64) (fields, error) {
	var at int64
	for _, want := range []string{"ftyp", "moov"} {
		head := make([]byte, 8)
		if _, err := r.ReadAt(head, at); err != nil {
			return nil, fmt.Errorf("mp4: read %s: %w", want, err)
		}
		length := int64(binary.BigEndian.Uint32(head))
		if string(head[4:]) != want || length < 8 || length > min(size-at, maxMoovSize) {
			return nil, errForeign
		}
		if want == "moov" {
			p := make([]byte, length-8)
			if _, err := r.ReadAt(p, at+8); err != nil {
				return nil, fmt.Errorf("mp4: read %s: %w", want, err)
			}
			return p, nil
		}
		at += length
	}
	return nil, errForeign
}
