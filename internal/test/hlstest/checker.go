// Package hlstest checks HLS playlists in tests, in place of Apple's players and validator.
//
// It applies the rules of Apple's HLS Authoring Specification ("Apple 8.11") and of RFC 8216bis
// ("RFC 6.2.2") that playlists alone can show. docs/hls.md lists those that Sluice does not meet.
package hlstest

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
)

// Checker checks each playlist, and compares it with the earlier ones of its stream. The zero
// value is ready, and safe for concurrent use.
type Checker struct {
	// Ordered says that playlists are checked in the order in which they were written. Without
	// it one may be older than the last, as with caches and concurrent requests.
	Ordered bool

	mu      sync.Mutex         // guards streams and their contents
	streams map[string]*stream // by directory
}

// Check returns the violations of a multivariant or media playlist, which may be compressed
// with gzip. Media playlists whose paths have the same directory are renditions of one stream.
func (c *Checker) Check(urlPath string, body []byte) error {
	text, err := decompress(body)
	switch {
	case err != nil:
	case bytes.Contains(text, []byte("#EXT-X-STREAM-INF:")):
		err = checkMultivariant(text)
	default:
		err = c.checkMedia(urlPath, text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", urlPath, err, text)
	}
	return nil
}

// CheckResponse checks the body of a response if that is a whole playlist, and otherwise
// returns nil.
func (c *Checker) CheckResponse(r *http.Response, body []byte) error {
	if r.StatusCode != http.StatusOK || r.Request == nil || r.Request.Method != http.MethodGet || path.Ext(r.Request.URL.Path) != ".m3u8" {
		return nil
	}
	if got := r.Header.Get("Content-Type"); got != "application/vnd.apple.mpegurl" {
		return fmt.Errorf("%s: Apple 10.4: the content type is %q", r.Request.URL.Path, got)
	}
	if isStored(r.Request.URL.Path) { // each range is a playlist of its own
		query := r.Request.URL.Query()
		return c.Check(r.Request.URL.Path+"?"+query.Encode(), body)
	}
	return c.Check(r.Request.URL.Path, body)
}

// isStored reports whether a path is that of a room's past, whose playlists have no parts.
func isStored(urlPath string) bool { return strings.HasPrefix(urlPath, "/dvr/") }

func (c *Checker) checkMedia(urlPath string, text []byte) error {
	parse := parseMedia
	if isStored(urlPath) {
		parse = parsePlain
	}
	p, err := parse(text)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	dir, name := path.Split(urlPath)
	if _, rest, ok := strings.Cut(name, "target="); ok { // an index names only playlists with the same one
		target, _, _ := strings.Cut(rest, "&")
		dir += target
	}
	if c.streams == nil {
		c.streams = map[string]*stream{}
	}
	if c.streams[dir] == nil {
		c.streams[dir] = newStream()
	}
	return errors.Join(p.check(), c.streams[dir].add(name, p, c.Ordered))
}

func decompress(body []byte) ([]byte, error) {
	if !bytes.HasPrefix(body, []byte{0x1f, 0x8b}) {
		return body, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// violations collects the rules that are broken.
type violations []error

func (v *violations) require(ok bool, format string, args ...any) {
	if !ok {
		*v = append(*v, fmt.Errorf(format, args...))
	}
}
