package spool

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
)

// ErrUnreadable means that a file is not a spool file or its header is damaged.
var ErrUnreadable = errors.New("spool: not a spool file, or its header is damaged")

// File is the parsed content of a spool file.
type File struct {
	Head
	Name     string
	Tracks   []frames.Track
	Streams  []*Stream // in order of first appearance
	Clusters int
	Sum      string // head of the hash chain over the clusters, in hexadecimal
	Whole    bool   // the writer closed the file properly
	Damages  int    // number of corrupt regions; a truncated end does not count
}

// Stream is the part of one RTP stream that a file holds. It may have holes and no
// frames.
type Stream struct {
	Origin
	Track       *frames.Track // nil without frames
	Frames      []Frame       // in decoding order, without those that damage made undecodable
	Syncs       []Sync
	Holes       []Hole
	Sizes       []Resize
	Rotated     Rotated
	Turns       []Turn // of video: the rotation of the first frame, and each change
	First, Last uint64 // packet numbers
	Packets     int64

	damages int // File.Damages at the stream's last frame
}

// Frame locates a frame in its file.
type Frame struct {
	Time   int64 // extended RTP timestamp
	Offset int64
	Size   uint32
	Key    bool
	// Duration is how long an audio frame lasts. It is 0 for video and for a malformed frame.
	Duration time.Duration
	// Arrived is the arrival time of the frame's last packet, since the Unix epoch, or
	// 0 if unknown.
	Arrived time.Duration
}

// List returns the paths of the spool files in a directory, in order of creation. A
// directory that does not exist is treated as empty.
func List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("spool: %w", err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), Suffix) {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	return names, nil
}

// Name returns the name of the nth file of a leg.
func Name(leg, n int) string { return fmt.Sprintf("%04d-%06d%s", leg, n, Suffix) }

// Gone returns the name of a file that is missing from the numbered sequence in names,
// a result of List, or "" if there is no gap.
func Gone(names []string) string {
	for i, name := range names {
		var leg, n int
		if _, err := fmt.Sscanf(filepath.Base(name), "%d-%d", &leg, &n); err == nil && n > 1 && (i == 0 || filepath.Base(names[i-1]) != Name(leg, n-1)) {
			return Name(leg, n-1)
		}
	}
	return ""
}

// Read reads all intact clusters of a file, including those that follow damage. It returns
// ErrUnreadable if the header is invalid. It tells onFrames, unless that is nil, how many frames each
// cluster has added, and stops with the first error of onFrames.
func Read(ctx context.Context, name string, onFrames func(count int) error) (*File, error) {
	file, err := osfile.Open(name)
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	info, err := file.Stat()
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	f := &File{Name: name}
	in, err := matroska.Open(file, info.Size())
	switch {
	case info.Size() == 0: // the process crashed before the first write
		return f, nil
	case errors.As(err, new(*matroska.DamageError)), err == nil && !f.parseHeader(in.Header()):
		return nil, fmt.Errorf("%w: %s", ErrUnreadable, filepath.Base(name))
	case err != nil:
		return nil, err
	}
	for reported := 0; err == nil && !f.Whole; {
		if err = ctx.Err(); err == nil {
			err = f.next(in)
		}
		if err == nil && onFrames != nil {
			count := f.countFrames()
			err, reported = onFrames(count-reported), count
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	f.addTrailingHoles()
	return f, nil
}

func (f *File) countFrames() (count int) {
	for _, s := range f.Streams {
		count += len(s.Frames)
	}
	return count
}

// ReadHead reads only the head of a file.
func ReadHead(name string) (Head, error) {
	file, err := osfile.Open(name)
	if err != nil {
		return Head{}, fmt.Errorf("spool: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	info, err := file.Stat()
	if err != nil {
		return Head{}, fmt.Errorf("spool: %w", err)
	}
	var f File
	if in, err := matroska.Open(file, info.Size()); err != nil || !f.parseHeader(in.Header()) {
		return Head{}, errors.Join(ErrUnreadable, err)
	}
	return f.Head, nil
}

func (f *File) parseHeader(h matroska.Header) bool {
	f.Tracks = h.Tracks
	return json.Unmarshal(h.Note, &f.Head) == nil && !slices.ContainsFunc(h.Tracks, func(t frames.Track) bool { return t.Rate == 0 })
}

// next reads a cluster or skips damage. It returns io.EOF if nothing more can be read.
func (f *File) next(in *matroska.Reader) error {
	cluster, err := in.Next()
	if _, damaged := errors.AsType[*matroska.DamageError](err); damaged {
		resumed := in.Resume()
		if resumed == nil || !errors.Is(err, matroska.ErrCut) {
			f.Damages++
		}
		return resumed
	}
	if err != nil {
		return err
	}
	if !f.add(cluster) {
		f.Damages++
	}
	f.Clusters++
	f.Sum = hex.EncodeToString(cluster.Sum[:])
	return nil
}

// add adds a cluster and reports whether its note is consistent with its frames.
func (f *File) add(c *matroska.Part) bool {
	var note clusterNote
	if json.Unmarshal(c.Note, &note) != nil {
		return false
	}
	byKind := make(map[string][]matroska.Stored, 2)
	for _, s := range c.Frames {
		kind := f.Tracks[s.Track].Kind
		byKind[kind] = append(byKind[kind], s)
	}
	for i := range note.Runs {
		n := &note.Runs[i]
		stored := byKind[n.Kind]
		if len(n.Times) > len(stored) {
			return false
		}
		byKind[n.Kind] = stored[len(n.Times):]
		s := f.stream(n.Origin)
		if len(n.Times) > 0 {
			s.Track = &f.Tracks[stored[0].Track]
		}
		s.add(n, stored, f.Damages)
	}
	f.Whole = note.Last
	return true
}

func (f *File) stream(o Origin) *Stream {
	for _, s := range slices.Backward(f.Streams) {
		if s.Origin == o {
			return s
		}
	}
	s := &Stream{Origin: o}
	if before := f.last(o.Kind); before != nil {
		s.damages = before.damages
	}
	f.Streams = append(f.Streams, s)
	return s
}

// last returns the most recently started stream of a kind, or nil.
func (f *File) last(kind string) *Stream {
	for _, s := range slices.Backward(f.Streams) {
		if s.Kind == kind {
			return s
		}
	}
	return nil
}

// addTrailingHoles adds a hole to each track that has no frame after the last damage.
func (f *File) addTrailingHoles() {
	for _, t := range f.Tracks {
		if s := f.last(t.Kind); s != nil && s.damages < f.Damages {
			s.Holes = append(s.Holes, Hole{Before: len(s.Frames), Reason: Damaged})
		}
	}
}

// add appends a run. After damage, it skips frames until the next keyframe.
func (s *Stream) add(n *runNote, stored []matroska.Stored, damages int) {
	base, skipped := len(s.Frames), 0
	var timestamp int64
	for i, step := range n.Times {
		timestamp += step
		if s.damages < damages && !stored[i].Key {
			skipped++
			continue
		}
		f := Frame{Time: timestamp, Offset: stored[i].Offset, Size: stored[i].Size, Key: stored[i].Key, Duration: stored[i].Duration}
		if i < len(n.Ages) {
			f.Arrived = n.Sync.Wall - time.Duration(n.Ages[i])*time.Millisecond
		}
		s.Frames = append(s.Frames, f)
		if s.damages < damages {
			s.damages, s.Holes = damages, append(s.Holes, Hole{Before: base, Reason: Damaged})
		}
	}
	index := func(i int) int { return base + max(0, min(i, len(n.Times))-skipped) }
	for _, h := range n.Holes {
		h.Before = index(h.Before)
		s.Holes = append(s.Holes, h)
	}
	for _, size := range n.Sizes {
		size.From = index(size.From)
		s.Sizes = append(s.Sizes, size)
	}
	if len(n.Times) == 0 {
		return
	}
	s.Rotated.Add(n.Rotated)
	for _, turn := range n.turns() {
		if last := len(s.Turns) - 1; s.Kind == Video && (last < 0 || s.Turns[last].Rotation != turn.Rotation) {
			s.Turns = append(s.Turns, Turn{index(turn.From), turn.Rotation})
		}
	}
	if s.First == 0 {
		s.First = n.First
	}
	s.Last, s.Packets, s.Syncs = n.Last, s.Packets+n.Packets, append(s.Syncs, n.Sync)
}
