package dvr

import (
	"strconv"
	"strings"
)

const (
	pieceSuffix = ".m4s"
	initSuffix  = ".mp4"
	maxFileName = 128 // bytes
)

// fileName names a media file of a playlist. CHUNK is when the chunk begins, in base 36, and the
// numbers count within it:
//
//	CHUNK-PIECE-RENDITION.m4s       a segment of one piece
//	CHUNK-PIECE_MORE-RENDITION.m4s  one with more pieces
//	CHUNK-FORMAT.mp4                a stored initialization section
//	CHUNK-0-RENDITION.mp4           that of a filler
type fileName struct {
	chunk        millis
	number, more int
	rendition    string
	isInit       bool
}

func (n fileName) appendTo(b []byte) []byte {
	b = append(strconv.AppendInt(b, int64(n.chunk), 36), '-')
	b = strconv.AppendInt(b, int64(n.number), 10)
	if n.more > 0 {
		b = strconv.AppendInt(append(b, '_'), int64(n.more), 10)
	}
	if n.rendition != "" {
		b = append(append(b, '-'), n.rendition...)
	}
	if n.isInit {
		return append(b, initSuffix...)
	}
	return append(b, pieceSuffix...)
}

func parseFileName(file string) (n fileName, ok bool) {
	base, isInit := strings.CutSuffix(strings.TrimSuffix(file, pieceSuffix), initSuffix)
	chunk, rest, _ := strings.Cut(base, "-")
	numbers, rendition, _ := strings.Cut(rest, "-")
	first, more, _ := strings.Cut(numbers, "_")
	from, _ := strconv.ParseInt(chunk, 36, 64) // the comparison below fails
	number, _ := strconv.ParseUint(first, 10, 16)
	count, _ := strconv.ParseUint(more, 10, 16)
	n = fileName{millis(from), int(number), int(count), rendition, isInit}
	return n, len(file) <= maxFileName && file == string(n.appendTo(nil)) && (isInit && n.more == 0 || !isInit && rendition != "")
}
