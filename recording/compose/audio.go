package compose

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// The mix is 16-bit stereo at 48 kHz.
const (
	bytesPerMilli = 48 * 2 * 2
	slotBytes     = slotLength * bytesPerMilli
	// headroom divides each part's samples, so that several loud ones do not clip before the limiter.
	headroom = 4
)

// followTimestamps holds the filters that place samples by their timestamps. The resampler fills a
// gap in memory, with 40 MB a minute, so a longer one than 10 s is spread over several packets.
// Only undecodable packets leave such a gap: the parts have silence where none arrived.
const followTimestamps = "asetpts='min(PTS,if(N,PREV_OUTPTS)+10/TB)',aresample=48000:async=1:min_hard_comp=0.02:first_pts=0"

// mixAudio returns a file with the audio of all parts as AAC, and the levels of their publications.
// It decodes one part at a time and adds it to a file, so any number of them may overlap.
func (j *job) mixAudio(ctx context.Context) (name string, levels loudness, err error) {
	name = filepath.Join(j.Work, "audio.m4a")
	levelsFile := filepath.Join(j.Work, "levels.json") // written last
	if data, err := os.ReadFile(levelsFile); err == nil && json.Unmarshal(data, &levels) == nil && exists(name) {
		return name, levels, nil
	}
	sum, err := os.OpenFile(filepath.Join(j.Work, "audio.pcm"), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, sum.Close(), os.Remove(sum.Name())) }()
	size := j.duration * bytesPerMilli
	if err := sum.Truncate(size); err != nil {
		return "", nil, err
	}
	if levels, err = j.addParts(ctx, sum, size); err != nil {
		return "", nil, err
	}
	args := fields("-f s16le -ar 48000 -ac 2 -i %s -af aformat=dbl,volume=%d:precision=double,alimiter=limit=0.9:level=0:latency=1 -c:a aac -aac_coder fast -b:a 128k -f mp4",
		ffmpeg.InputURL(0), headroom)
	err = j.feed(ctx, "encoding the audio", append(args, fileURL(name)), func(w io.Writer) error {
		done := 0
		_, err := io.Copy(io.MultiWriter(w, observer(func(b []byte) error {
			done += len(b)
			j.report(audioDone/2, audioDone, done/slotBytes, j.slotCount())
			return nil
		})), io.NewSectionReader(sum, 0, size))
		return err
	})
	if err == nil {
		err = syncFile(name)
	}
	if err == nil {
		err = atomicfile.Write(levelsFile, func(w io.Writer) error { return json.NewEncoder(w).Encode(levels) })
	}
	return name, levels, err
}

// addParts adds the audio of every part to sum, which has size bytes.
func (j *job) addParts(ctx context.Context, sum *os.File, size int64) (loudness, error) {
	levels := make(loudness)
	for i, s := range j.sources {
		if !s.hasAudio {
			continue
		}
		if levels[s.Publication] == nil {
			levels[s.Publication] = make([]uint8, j.slotCount())
		}
		m := &mixer{sum: sum, at: s.start * bytesPerMilli, end: size, levels: levels[s.Publication], isLayer: s.RID != ""}
		args := slices.Concat([]string{"-copyts"}, j.input(s), fields("-map 0:a:0 -af %s -ac 2 -f s16le", followTimestamps))
		if err := errors.Join(j.read(ctx, "decoding the audio of "+s.File, args, m), m.flush()); err != nil {
			return nil, err
		}
		j.report(0, audioDone/2, i+1, len(j.sources))
	}
	return levels, nil
}

// mixer adds the samples that are written to it to the mix, slot by slot, and measures them.
type mixer struct {
	sum interface {
		io.ReaderAt
		io.WriterAt
	}
	at, end int64 // offsets in sum: of pending, and of its end
	levels  []uint8
	// isLayer marks a part whose publication has the same audio in the parts of its other layers.
	isLayer      bool
	pending, old []byte
}

func (m *mixer) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		room := int(slotBytes-m.at%slotBytes) - len(m.pending)
		n := min(room, len(rest))
		m.pending, rest = append(m.pending, rest[:n]...), rest[n:]
		if n == room {
			if err := m.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(b), nil
}

// flush adds the pending samples, which lie within one slot.
func (m *mixer) flush() error {
	at := m.at
	data := m.pending[:max(0, min(int64(len(m.pending)), m.end-at))&^1]
	m.at, m.pending = at+int64(len(m.pending)), m.pending[:0]
	level, slot := levelOf(data), at/slotBytes
	if level == 0 || m.isLayer && m.levels[slot] > 0 {
		return nil
	}
	m.levels[slot] = max(m.levels[slot], level)
	m.old = slices.Grow(m.old[:0], len(data))[:len(data)]
	if _, err := m.sum.ReadAt(m.old, at); err != nil {
		return err
	}
	for i := 0; i < len(data); i += 2 {
		v := min(max(sample(m.old[i:])+sample(data[i:])/headroom, math.MinInt16), math.MaxInt16)
		binary.LittleEndian.PutUint16(m.old[i:], uint16(v))
	}
	_, err := m.sum.WriteAt(m.old, at)
	return err
}

func sample(b []byte) int { return int(int16(binary.LittleEndian.Uint16(b))) }

// levelOf returns the RMS level of samples, which is 0 for silence.
func levelOf(data []byte) uint8 {
	var energy int64
	for i := 0; i < len(data); i += 2 {
		v := int64(sample(data[i:]))
		energy += v * v
	}
	if energy == 0 {
		return 0
	}
	return uint8(max(0, levelOffset+10*math.Log10(float64(energy)/float64(len(data)/2)/(1<<30))))
}
