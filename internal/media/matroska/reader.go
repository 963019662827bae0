package matroska

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Kinds of damage to a spool file, reported in a DamageError.
var (
	// ErrCut means that the file is truncated, because its writer crashed or the disk
	// was full.
	ErrCut = errors.New("truncated")
	// ErrAltered means that the bytes differ from those that were written.
	ErrAltered = errors.New("altered")
	// ErrChain means that a cluster is intact but does not follow the previous one: a
	// cluster was removed, inserted or moved.
	ErrChain = errors.New("hash chain is broken")
	// ErrIndex means that all clusters are intact but the index or the front is not. No
	// frame is lost.
	ErrIndex = errors.New("index is wrong")
)

// DamageError reports where a spool file is damaged.
type DamageError struct {
	Good int64 // number of intact bytes before the damage
	Err  error // ErrCut, ErrAltered, ErrChain or ErrIndex
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("matroska: spool file is damaged after %d bytes: %s", e.Good, e.Err)
}

func (e *DamageError) Unwrap() error { return e.Err }

// Part is an intact cluster read from a spool file.
type Part struct {
	Offset, Size int64         // of the cluster in the file
	Time         time.Duration // as in Cluster
	Note         []byte
	Sum          [32]byte // Writer.Sum after it was written
	Frames       []Stored
}

// Stored locates a frame's data in the file.
type Stored struct {
	At     time.Duration // since the file's beginning
	Offset int64
	Size   uint32
	Track  uint8 // index in Header.Tracks
	Key    bool
	// Duration is how long an audio frame lasts, see [frames.Track.Duration].
	Duration time.Duration
}

// Reader reads a spool file one cluster at a time.
type Reader struct {
	file   io.ReaderAt
	size   int64
	at     int64 // of the next cluster
	header Header
	front  []byte
	chain  chain
	lost   bool // the previous cluster was skipped, so the next one's chain cannot be checked
	index  index
	buf    []byte
}

// Open reads the header of a spool file that currently has size bytes. A *DamageError
// means that none of the file can be read.
func Open(f io.ReaderAt, size int64) (*Reader, error) {
	r := &Reader{file: f, size: size}
	b, err := r.read(0, min(size, frontSize+8))
	if err != nil {
		return nil, err
	}
	if len(b) < frontSize+8 {
		return nil, &DamageError{0, ErrCut}
	}
	r.front = bytes.Clone(b[:frontSize])
	n, octets := readSize(b[frontSize+4:])
	if binary.BigEndian.Uint32(b[frontSize:]) != idTracks || octets != 4 || n > maxHead {
		return nil, &DamageError{0, ErrAltered}
	}
	r.at = frontSize + 8 + int64(n)
	if r.at > size {
		return nil, &DamageError{0, ErrCut}
	}
	if b, err = r.read(frontSize, r.at-frontSize); err != nil {
		return nil, err
	}
	if !hasValidCRC(b[8:]) || !r.readHead(b[8+crcSize:]) {
		return nil, &DamageError{0, ErrAltered}
	}
	r.chain.sum = sha256.Sum256(append(front{}.bytes(), b...))
	return r, nil
}

// readHead parses the Void element written by appendHead.
func (r *Reader) readHead(b []byte) bool {
	id, void, _ := readElement(b)
	text, note, found := bytes.Cut(void, []byte{'\n'})
	var own head
	if id != idVoid || !found || json.Unmarshal(text, &own) != nil ||
		len(own.Mark) != len(r.chain.mark) || len(own.Tracks) > maxTracks {
		return false
	}
	copy(r.chain.mark[:], own.Mark)
	r.header.Note = bytes.Clone(note)
	for _, t := range own.Tracks {
		r.header.Tracks = append(r.header.Tracks, frames.Track(t))
	}
	r.index = newIndex(r.header.Tracks)
	return true
}

// Header returns the header that the file was created with.
func (r *Reader) Header() Header { return r.header }

// Next reads the next cluster. It returns io.EOF after the last one, and a *DamageError
// if the cluster is not intact.
func (r *Reader) Next() (*Part, error) {
	b, err := r.cluster(r.at)
	if err != nil {
		if errors.Is(err, ErrAltered) || errors.Is(err, ErrCut) {
			return nil, r.classifyEnd(err)
		}
		return nil, err
	}
	if !r.lost && !bytes.Equal(b[sumAt:noteAt], r.chain.sum[:]) {
		return nil, &DamageError{r.at, ErrChain}
	}
	p, ok := r.parseCluster(b)
	if !ok {
		return nil, &DamageError{r.at, ErrAltered}
	}
	for _, f := range p.Frames {
		r.index.add(p.Offset, int(f.Track), f.Key, f.At)
	}
	r.chain.sum, r.lost = p.Sum, false
	r.at += p.Size
	return p, nil
}

// cluster reads the cluster at an offset and checks its mark and CRC-32.
func (r *Reader) cluster(at int64) ([]byte, error) {
	b, err := r.read(at, min(noteAt, r.size-at))
	if err != nil {
		return nil, err
	}
	if len(b) < noteAt {
		return nil, &DamageError{at, ErrCut}
	}
	size := r.chain.clusterSize(b)
	if size == 0 {
		return nil, &DamageError{at, ErrAltered}
	}
	if size > r.size-at {
		return nil, &DamageError{at, ErrCut}
	}
	if b, err = r.read(at, size); err != nil {
		return nil, err
	}
	if !hasValidCRC(b[clusterHead:]) {
		return nil, &DamageError{at, ErrAltered}
	}
	return b, nil
}

// parseCluster parses a cluster whose CRC-32 has been checked.
func (r *Reader) parseCluster(b []byte) (*Part, bool) {
	start := int64(binary.BigEndian.Uint64(b[timeAt:]))
	if start < 0 || start > maxTime {
		return nil, false
	}
	_, void, rest := readElement(b[voidAt:])
	p := &Part{
		Offset: r.at,
		Size:   int64(len(b)),
		Time:   tick * time.Duration(start),
		Note:   bytes.Clone(void[noteAt-markAt:]),
		Sum:    sha256.Sum256(b),
	}
	for len(rest) > 0 {
		id, block, after := readElement(rest)
		if id != idSimpleBlock || len(block) < 4 {
			return nil, false
		}
		f := Stored{
			At:     tick * time.Duration(start+int64(int16(binary.BigEndian.Uint16(block[1:])))),
			Offset: p.Offset + int64(len(b)-len(after)-len(block)) + 4,
			Size:   uint32(len(block) - 4),
			Track:  block[0]&0x7F - 1,
			Key:    block[3]&0x80 != 0,
		}
		if int(f.Track) >= len(r.header.Tracks) || f.At < 0 {
			return nil, false
		}
		f.Duration = r.header.Tracks[f.Track].Duration(block[4:])
		p.Frames = append(p.Frames, f)
		rest = after
	}
	return p, true
}

// classifyEnd is called when no cluster could be read. It returns io.EOF if the file
// ends properly here, a *DamageError if the file is truncated or its index is wrong,
// and err otherwise.
func (r *Reader) classifyEnd(err error) error {
	cues := r.index.appendCues(nil)
	rest, readErr := r.read(r.at, min(r.size-r.at, int64(len(cues))+1))
	if readErr != nil {
		return readErr
	}
	stated := readFront(r.front)
	intact := bytes.Equal(r.front, stated.bytes())
	consistent := intact && (stated == front{} || stated == r.index.front(r.at, cues))
	switch {
	case consistent && bytes.Equal(rest, cues), consistent && stated == front{} && len(rest) == 0:
		return io.EOF
	case len(rest) == 0 && intact && stated.size > r.size: // the file was longer when it was closed
		return &DamageError{r.at, ErrCut}
	case bytes.HasPrefix(cues, rest), len(rest) >= 4 && binary.BigEndian.Uint32(rest) == idCues:
		return &DamageError{r.at, ErrIndex}
	}
	return err
}

// read reads n bytes at an offset into the Reader's buffer.
func (r *Reader) read(at, n int64) ([]byte, error) {
	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, n+n/4)
	}
	if got, err := r.file.ReadAt(r.buf[:n], at); int64(got) < n {
		return nil, fmt.Errorf("matroska: read spool file: %w", err)
	}
	return r.buf[:n], nil
}
