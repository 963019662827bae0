package recording

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/finisher"
)

// Errors returned by Verify.
var (
	ErrAltered    = errors.New("recording: the file differs from the recorded one")
	ErrNoManifest = errors.New("recording: no manifest describes the file")
)

// Verdict is the result of Verify.
type Verdict struct {
	Recording Manifest
	Part      *Part           // for the composite, its N is -1
	Altered   []finisher.Span // byte ranges that differ; empty if the file is intact
}

// Verify compares a file with a manifest, by default the recording.json in the same
// directory. The API's response for a recording also serves as a manifest. The file may
// have been renamed. Verify returns ErrNoManifest if there is no manifest with parts,
// and ErrAltered if the file differs. ErrAltered comes with a Verdict if the part could
// be identified.
func Verify(file, manifest string) (*Verdict, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("recording: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil || info.IsDir() {
		return nil, errors.Join(fmt.Errorf("recording: %s is not a file: name a recording's media file, such as 0.mp4", file), err)
	}
	manifest = cmp.Or(manifest, filepath.Join(filepath.Dir(file), manifestFile))
	r, err := readRecord(manifest)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(r.Parts) == 0 {
		return nil, fmt.Errorf("%w: save GET /v1/recordings/{id} as %s once the recording is ready", ErrNoManifest, manifest)
	} else if err != nil {
		return nil, err
	}
	parts := r.Parts
	if r.Composite.isReady() {
		parts = append(slices.Clip(parts), *r.Composite.part())
	}
	named := slices.IndexFunc(parts, func(p Part) bool { return strings.HasSuffix("-"+filepath.Base(file), "-"+p.File) })
	v := &Verdict{Recording: r.Manifest, Part: &parts[max(0, named)]}
	sum, altered, err := v.Part.Compare(f)
	switch i := slices.IndexFunc(parts, func(p Part) bool { return p.SHA256 == sum }); {
	case err != nil:
		return nil, err
	case i >= 0:
		v.Part = &parts[i]
		return v, checkFrameCounts(f, v.Part)
	case named < 0 && len(parts) > 1:
		return nil, fmt.Errorf("%w: no part has its hash; give it the name of its part, like %q, to learn where it differs", ErrAltered, v.Part.File)
	}
	v.Altered = altered
	if info.Size() != v.Part.Bytes {
		return v, fmt.Errorf("%w: it has %d bytes of %d", ErrAltered, info.Size(), v.Part.Bytes)
	}
	return v, ErrAltered
}

// checkFrameCounts compares the frame counts in the manifest with the sample tables of
// an MP4 file.
func checkFrameCounts(file io.ReaderAt, p *Part) error {
	if p.Format != "mp4" || p.N == compositePart {
		return nil
	}
	movie, err := mp4.Read(file, p.Bytes)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAltered, err)
	}
	found, want := make([]int, len(movie.Tracks)), make([]int, len(p.Tracks))
	for i := range movie.Samples {
		found[movie.Samples[i].Track]++
	}
	for i, t := range p.Tracks {
		want[i] = t.Frames + t.Silence
	}
	if !slices.Equal(found, want) {
		return fmt.Errorf("%w: its tracks have %v frames, the manifest says %v", ErrAltered, found, want)
	}
	return nil
}
