package dvr

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// The names in this file are a stored format. The suffixes carry its version, so that files of
// another one are left alone.
const (
	indexSuffix = ".v1.index"
	mediaSuffix = ".v1.media"
)

const (
	// chunkLength is the age from which a chunk takes no further piece.
	chunkLength = 5 * time.Minute
	// maxPieceLength exceeds the duration of any piece.
	maxPieceLength = 15 * time.Second

	// maxGrace is the longest that media is served after it has left the playlists.
	maxGrace = 5 * time.Minute

	day = 24 * time.Hour
)

// millis is a time in Unix milliseconds.
type millis int64

func millisOf(t time.Time) millis { return millis(t.UnixMilli()) }

func (m millis) add(d time.Duration) millis { return m + millis(d.Milliseconds()) }
func (m millis) sub(o millis) time.Duration { return time.Duration(m-o) * time.Millisecond }
func (m millis) time() time.Time            { return time.UnixMilli(int64(m)).UTC() }

// day returns the name of the directory for chunks that begin at m.
func (m millis) day() string { return m.time().Format(time.DateOnly) }

// Audience says what a room was while a span was stored.
type Audience string

// Values of Audience.
const (
	Public  Audience = "public"
	Private Audience = "private"
	Locked  Audience = "locked"
)

// series is what a room has stored since its dvr was last turned on. A deleted room and its
// successor have different series.
type series struct {
	room    string
	started int64 // Unix nanoseconds
}

// seriesOf returns the series of a room with dvr.
func seriesOf(r cluster.Room) series { return series{r.Name, r.DVR.Started.UnixNano()} }

func (s series) seriesName() string { return s.room + "." + strconv.FormatInt(s.started, 10) }

func parseSeries(text string) (s series, ok bool) {
	i := strings.LastIndexByte(text, '.')
	s.room = text[:max(i, 0)]
	s.started, _ = strconv.ParseInt(text[i+1:], 10, 64) // the comparison below fails
	return s, name.Valid(s.room) && s.seriesName() == text
}

// folder holds the chunks of a series that begin on one day, in UTC.
type folder struct {
	series
	day string
}

func parseFolder(seriesName, day string) (f folder, ok bool) {
	s, ok := parseSeries(seriesName)
	_, err := time.Parse(time.DateOnly, day)
	return folder{s, day}, ok && err == nil
}

// stream is a generation of a room's DVR video, with its audience.
type stream struct {
	audience   Audience
	generation string
}

func (s stream) streamName() string { return string(s.audience) + "-" + s.generation }

func parseStream(text string) (s stream, ok bool) {
	audience, generation, _ := strings.Cut(text, "-")
	s = stream{Audience(audience), generation}
	isHex := generation != "" && len(generation) <= 64 && strings.Trim(generation, "0123456789abcdef") == ""
	return s, isHex && (s.audience == Public || s.audience == Private || s.audience == Locked)
}

// chunkID names a chunk within its series, also while it is open.
type chunkID struct {
	from millis // the start of the first piece
	stream
}

func (id chunkID) baseName() string { return fmt.Sprintf("%d-%s", id.from, id.streamName()) }

func parseChunkID(text string) (id chunkID, ok bool) {
	from, rest, _ := strings.Cut(text, "-")
	n, _ := strconv.ParseInt(from, 10, 64) // the comparison below fails
	id.from = millis(n)
	id.stream, ok = parseStream(rest)
	return id, ok && strconv.FormatInt(n, 10) == from
}

// chunk summarizes a chunk. It is the name of a closed chunk's index.
type chunk struct {
	chunkID
	first, count int    // the number of the first piece, and how many there are
	last         millis // the start of the last piece
	to           millis // the end of the last piece that is on air, or from if there is none
	keep         int    // the room's setting when the chunk was written, in seconds
	bytes        int64  // of both files
}

func (c chunk) name() string {
	return fmt.Sprintf("%s_%d_%d_%d_%d_%d_%d%s", c.baseName(), c.first, c.count, c.last, c.to, c.keep, c.bytes, indexSuffix)
}

func (c chunk) mediaName() string { return c.baseName() + mediaSuffix }

func (c chunk) folder(s series) folder { return folder{s, c.from.day()} }

// parseChunk is the inverse of chunk.name.
func parseChunk(text string) (c chunk, ok bool) {
	text, isIndex := strings.CutSuffix(text, indexSuffix)
	if !isIndex {
		return c, false
	}
	fields := strings.Split(text, "_")
	var n [6]int64
	if len(fields) != 1+len(n) {
		return c, false
	}
	for i, field := range fields[1:] {
		var err error
		n[i], err = strconv.ParseInt(field, 10, 64)
		if err != nil || n[i] < 0 {
			return c, false
		}
	}
	id, ok := parseChunkID(fields[0])
	c = chunk{chunkID: id, first: int(n[0]), count: int(n[1]), last: millis(n[2]), to: millis(n[3]), keep: int(n[4]), bytes: n[5]}
	return c, ok && c.count > 0 && c.count <= maxPieces
}

func compareChunks(a, b chunk) int {
	return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.generation, b.generation))
}

// add extends the summary by a piece.
func (c *chunk) add(p piece) {
	if c.count == 0 {
		c.first, c.to = p.Number, c.from
	}
	c.count, c.last = c.count+1, p.Date
	if !p.OffAir {
		c.to = p.end()
	}
}

// cutoff returns the time before which the pieces of all of a room's series are hidden.
func cutoff(d *cluster.DVR, sources []policy, now time.Time) millis {
	erased := erasedBefore(d)
	for _, p := range sources {
		erased = min(erased, p.erased)
	}
	return max(millisOf(now.Add(-seconds(d.Keep))), erased)
}

// retained returns how long media is served, for a room that lists it for keep seconds. A player
// may load a playlist and pause before it gets the first piece (RFC 8216bis section 6.2.2).
func retained(keep int) time.Duration {
	listed := time.Duration(keep) * time.Second
	return listed + min(listed, maxGrace)
}

// erasedBefore returns the time up to which a room's past was erased.
func erasedBefore(d *cluster.DVR) millis { return max(millisOf(d.Erased), 0) }

// bytesFrom estimates the bytes of the chunk's video from a time on, assuming a constant bitrate.
func (c chunk) bytesFrom(from millis) int64 {
	to := max(c.to, c.last+1)
	if from <= c.from || to <= c.from {
		return c.bytes
	}
	return int64(float64(c.bytes) * float64(max(to-from, 0)) / float64(to-c.from))
}
