package matroska

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// tick is the time unit of spool files. It is the finest at which 16-bit block offsets
// cover 3 s on either side of a cluster's time.
const tick = 100 * time.Microsecond

// maxTime keeps all times of a file within a time.Duration.
const maxTime = math.MaxInt64/int64(tick) - math.MaxInt16

func ticks(d time.Duration) uint64 { return uint64((d + tick/2) / tick) }

// maxCluster limits the size of a cluster, for both Writer and Reader. It holds 3 s at
// 170 Mbit/s.
const maxCluster = 64 << 20

// clusterBuffers holds empty buffers of up to maxPooled bytes. Writers share them: one for each open
// file would be memory that no account explains.
var clusterBuffers = sync.Pool{New: func() any { return new([]byte) }}

const maxPooled = 1 << 20

// Header is the metadata at the start of a spool file.
type Header struct {
	Tracks []frames.Track
	Note   []byte // opaque to this package; at most 1 MiB together with the tracks
}

// Cluster is the unit of writing, with up to about a second of frames.
type Cluster struct {
	Time   time.Duration // from the start of the file; its frames must be within 3.2 s of it
	Note   []byte        // opaque to this package
	Frames []Placed      // in decoding order within each track
}

// sizeHint returns about the encoded size of the cluster, and at most maxCluster.
func (c *Cluster) sizeHint() int {
	const header, perFrame = 256, 16
	size := header + len(c.Note)
	for i := range c.Frames {
		size += perFrame + len(c.Frames[i].Data)
	}
	return min(size, maxCluster)
}

// Placed is a frame with its track and time in a file.
type Placed struct {
	frames.Frame
	Track int           // index in Header.Tracks
	At    time.Duration // since the file's beginning, kept to 0.1 ms; never negative
}

// File is the subset of *os.File that a Writer uses. The file must not be opened for
// appending.
type File interface {
	io.WriterAt
	Truncate(size int64) error
}

// Writer writes a spool file. It is not safe for concurrent use, but other goroutines
// may sync the file.
type Writer struct {
	file      File
	size      int64 // bytes written successfully
	chain     chain
	index     index
	numTracks int
}

// Create writes the header of a spool file to an empty file, with a single write.
func Create(f File, h Header) (*Writer, error) {
	w := &Writer{file: f, index: newIndex(h.Tracks), numTracks: len(h.Tracks)}
	if _, err := rand.Read(w.chain.mark[:]); err != nil {
		return nil, fmt.Errorf("matroska: %w", err)
	}
	head, err := appendHead(front{}.bytes(), h, w.chain.mark)
	if err != nil {
		return nil, err
	}
	if err := w.write(head); err != nil {
		return nil, err
	}
	w.chain.sum = sha256.Sum256(head)
	return w, nil
}

// Sum returns the hash of the last cluster. Each cluster holds the hash of the previous
// one, so this value is enough to detect a change anywhere in the file.
func (w *Writer) Sum() [32]byte { return w.chain.sum }

// Size returns the length of the file.
func (w *Writer) Size() int64 { return w.size }

// Write appends a cluster with a single write. After an error, the file is unchanged or
// ends with a partial cluster that the next write replaces, and the Writer remains
// usable.
func (w *Writer) Write(c Cluster) error {
	if c.Time < 0 || len(c.Note) > maxCluster/2 {
		return errors.New("matroska: cluster has a negative time or an oversized note")
	}
	buffer := clusterBuffers.Get().(*[]byte)
	defer clusterBuffers.Put(buffer)
	b := slices.Grow(*buffer, c.sizeHint())
	if cap(b) <= maxPooled {
		*buffer = b
	}
	b, body := w.chain.beginCluster(b, ticks(c.Time), c.Note)
	for i := range c.Frames {
		var err error
		if b, err = w.appendFrame(b, c.Time, &c.Frames[i]); err != nil {
			return fmt.Errorf("matroska: frame %d of cluster: %w", i, err)
		}
	}
	endChecked(b, body)
	at := w.size
	if err := w.write(b); err != nil {
		return err
	}
	w.chain.sum = sha256.Sum256(b)
	for i := range c.Frames {
		f := &c.Frames[i]
		w.index.add(at, f.Track, f.Key, f.At)
	}
	return nil
}

func (w *Writer) appendFrame(b []byte, cluster time.Duration, f *Placed) ([]byte, error) {
	relative := int64(ticks(f.At)) - int64(ticks(cluster))
	switch {
	case f.Track < 0 || f.Track >= w.numTracks:
		return nil, fmt.Errorf("track %d of %d", f.Track, w.numTracks)
	case f.At < 0:
		return nil, errors.New("negative time")
	case relative < math.MinInt16 || relative > math.MaxInt16:
		return nil, fmt.Errorf("%s from the cluster's time: at most 3.2 s fit", f.At-cluster)
	case len(b)+len(f.Data) > maxCluster-16:
		return nil, fmt.Errorf("more than %d bytes", maxCluster)
	}
	return append(appendBlock(b, f.Track, f.Key, relative, len(f.Data)), f.Data...), nil
}

// Close appends the index and then updates the front with the index's position and the
// file's length and duration. A file that was never closed still has all its frames.
// Close does not sync or close the underlying file. It may be retried, but Write must
// not be called after it.
func (w *Writer) Close() error {
	return w.index.finish(w.file, w.size)
}

// write appends b. If that fails, it tries to truncate the file to its previous size.
func (w *Writer) write(b []byte) error {
	if _, err := w.file.WriteAt(b, w.size); err != nil {
		return fmt.Errorf("matroska: write: %w", errors.Join(err, w.file.Truncate(w.size)))
	}
	w.size += int64(len(b))
	return nil
}

// head is the JSON in the Void element of Tracks. The note follows it on the next line.
type head struct {
	Mark   []byte  `json:"mark"`
	Tracks []track `json:"tracks"`
}

// track is the JSON encoding of frames.Track.
type track struct {
	Kind     string `json:"kind"`
	Codec    string `json:"codec"`
	Rate     uint32 `json:"rate"`
	Width    int    `json:"width,omitempty"`
	Height   int    `json:"height,omitempty"`
	Channels int    `json:"channels,omitempty"`
	Config   []byte `json:"config,omitempty"`
	Rotation int    `json:"rotation,omitempty"`
}

// maxHead limits the size of the Tracks element.
const maxHead = 1 << 20

func appendHead(b []byte, h Header, mark [8]byte) ([]byte, error) {
	start := len(b)
	own := head{Mark: mark[:]}
	for _, t := range h.Tracks {
		own.Tracks = append(own.Tracks, track(t))
	}
	text, err := json.Marshal(own)
	if err != nil {
		return nil, fmt.Errorf("matroska: %w", err)
	}
	b, tracks := beginChecked(b, idTracks)
	b, void := beginElement(b, idVoid)
	b = append(append(append(b, text...), '\n'), h.Note...)
	endElement(b, void)
	if b, err = appendTracks(b, h.Tracks, nil); err != nil {
		return nil, err
	}
	endChecked(b, tracks)
	if len(b)-start > maxHead {
		return nil, fmt.Errorf("matroska: tracks and note of %d bytes: at most %d", len(b)-start, maxHead)
	}
	return b, nil
}
