package hls

import (
	"bytes"
	"compress/gzip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// Index is the file name of the multivariant playlist.
	Index = "index.m3u8"

	maxName = 128 // bytes of a generation or a file name
	// maxPart limits the distinct reloads that can block on one segment. No segment has
	// this many parts.
	maxPart = 255
)

// How long a node reuses a response.
const (
	mediaLifetime  = time.Minute
	reloadLifetime = time.Second // of a blocking reload, whose URL names its content
	// localLifetime applies on the owner. Its packager has the media, and the cache would keep each part a second time.
	localLifetime    = 2 * time.Second
	playlistLifetime = 100 * time.Millisecond // less than a part
)

var (
	// ErrNotFound is the error for a file that does not exist, whatever the reason.
	ErrNotFound = problem.Newf("not-found", "The stream has no such file, or no longer has it. Load index.m3u8 again.")

	errNotLive = problem.New("not-live")
)

// Request names a playlist or a media file. Equal requests share a response.
type Request struct {
	room       string
	created    int64  // tells the room from a deleted one of the same name
	revision   uint64 // of the settings by which the request is served
	public     bool   // by those settings
	generation string // "" for the multivariant playlist
	file       string
	msn, part  int // of a blocking reload; -1 if absent
}

// IndexRequest returns the request for a room's multivariant playlist. public says
// whether every caller may have the response.
func IndexRequest(room cluster.Room, public bool) Request {
	return Request{room: room.Name, created: room.Created.UnixNano(), revision: room.Revision, public: public, file: Index, msn: -1, part: -1}
}

// ParseRequest returns the request for a file of a generation. The raw query may have the
// delivery directives of a blocking reload.
func ParseRequest(room cluster.Room, public bool, generation, file, query string) (r Request, err error) {
	r = IndexRequest(room, public)
	r.generation, r.file = generation, file
	if !isName(generation) || !isName(file) {
		return r, ErrNotFound
	}
	if !r.isPlaylist() {
		return r, nil
	}
	r.msn, err = directive(query, "_HLS_msn", 1<<53)
	if err != nil {
		return r, err
	}
	r.part, err = directive(query, "_HLS_part", maxPart)
	if err != nil {
		return r, err
	}
	if r.part >= 0 && r.msn < 0 {
		return r, problem.Newf("query-malformed", "_HLS_part requires _HLS_msn.")
	}
	return r, nil
}

// directive returns the value of a delivery directive, or -1 if it is absent.
//
// Caches differ in whether they decode a query, ignore case, split it at ";" or end it at
// "#". Whatever one of them might read otherwise than the node is refused, because it could
// store a playlist under the key of another reload.
func directive(query, name string, limit uint64) (int, error) {
	value, cut := -1, false
	for pair := range strings.SplitSeq(query, "&") {
		cut = cut || strings.Contains(pair, "#")
		if !mentions(pair, name) {
			continue
		}
		text, exact := strings.CutPrefix(pair, name+"=")
		n, err := strconv.ParseUint(text, 10, strconv.IntSize-1)
		if !exact || cut || err != nil || n > limit || value >= 0 {
			return -1, problem.Newf("query-malformed", "%s must be spelled exactly so, and be one number from 0 to %d.", name, limit)
		}
		value = int(n)
	}
	return value, nil
}

// mentions reports whether a part of a raw query has the parameter in any spelling.
func mentions(part, name string) bool {
	for pair := range strings.SplitSeq(part, ";") {
		key, _, _ := strings.Cut(pair, "=")
		key, _ = url.QueryUnescape(key)
		if strings.EqualFold(key, name) {
			return true
		}
	}
	return false
}

func isName(s string) bool {
	return s != "" && s[0] != '.' && len(s) <= maxName && !strings.ContainsFunc(s, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '-' && c != '_'
	})
}

// IsPlaylist reports whether a file name is that of a playlist.
func IsPlaylist(file string) bool { return strings.HasSuffix(file, ".m3u8") }

// isPlaylist reports whether r asks for a playlist.
func (r Request) isPlaylist() bool { return IsPlaylist(r.file) }

// IsPublic reports whether every caller may have the response to r.
func (r Request) IsPublic() bool { return r.public }

// IsBlocking reports whether r is a blocking reload.
func (r Request) IsBlocking() bool { return r.msn >= 0 }

// mayStart reports whether r may start a new generation. Other requests continue one.
func (r Request) mayStart() bool { return r.isPlaylist() && !r.IsBlocking() }

// ended returns the error for r in a room that has no stream.
func (r Request) ended() error {
	if r.mayStart() {
		return errNotLive
	}
	return ErrNotFound
}

func (r Request) lifetime() time.Duration {
	switch {
	case r.IsBlocking():
		return reloadLifetime
	case r.isPlaylist():
		return playlistLifetime
	default:
		return mediaLifetime
	}
}

// clone detaches r from the memory of the HTTP request, whose URL may be long.
func (r Request) clone() Request {
	r.room, r.generation, r.file = strings.Clone(r.room), strings.Clone(r.generation), strings.Clone(r.file)
	return r
}

// Response is a playlist or a media file. It is shared and must not be modified.
type Response struct {
	Body []byte
	// Generation is the packager's. It differs from the request's if a playlist of an
	// ended generation was asked for; Body is then empty.
	Generation string
	// revision is the oldest of the room's settings that the owner may have served it by.
	revision uint64

	compress   sync.Once
	compressed []byte

	// cache.mu guards the fields below.
	holders int        // its entry and its transfers
	charged *roomFiles // nil without holders
}

// gzipWriters holds *gzip.Writer, each of which has about a megabyte of tables.
var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// Gzip returns the compressed body, which is computed once.
func (r *Response) Gzip() []byte {
	r.compress.Do(func() {
		w := gzipWriters.Get().(*gzip.Writer) //nolint:forcetypeassert // nothing else is stored
		defer gzipWriters.Put(w)
		var out bytes.Buffer
		w.Reset(&out)
		_, _ = w.Write(r.Body) // a buffer accepts everything
		_ = w.Close()
		r.compressed = out.Bytes()
	})
	return r.compressed
}
