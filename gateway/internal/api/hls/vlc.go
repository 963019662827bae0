package hls

import (
	"io"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

// VLC 3 reads only the first EXT-X-MAP of a playlist, and after a discontinuity none. So its playlists
// have no such tag, and name segments that begin with their initialization section. They have URLs of
// their own, so that no cache gives them to another player.
const (
	vlcQuery = "player=vlc"
	// Such a segment is named INIT.mp4_SEGMENT.m4s.
	initSuffix, initSeparator = ".mp4", "_"
)

// asksForVLC reports whether the URL is that of a playlist for VLC.
func asksForVLC(r *api.Request) bool {
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if pair == vlcQuery {
			return true
		}
	}
	return false
}

func isVLC(r *api.Request) bool { return asksForVLC(r) || strings.Contains(r.UserAgent(), "LibVLC/") }

// sendToVLC sends VLC's form of a playlist.
func (h *Handlers) sendToVLC(w http.ResponseWriter, r *api.Request, playlist []byte, cacheControl string) error {
	body := rewriteForVLC(string(playlist))
	if err := httpx.ChargeBody(w, cap(body)); err != nil {
		return err
	}
	if !asksForVLC(r) { // Vary: User-Agent would split the cache of all other players
		cacheControl = httpx.NoStore
	}
	return h.send(w, r, body, playlistType, cacheControl)
}

// rewriteForVLC returns VLC's form of a multivariant or media playlist. It omits the tags for low
// latency, which VLC does not use.
func rewriteForVLC(playlist string) []byte {
	b := make([]byte, 0, len(playlist))
	var init string
	for line := range strings.Lines(playlist) {
		tag, _, _ := strings.Cut(line, ":")
		_, uri, _ := strings.Cut(line, `URI="`)
		uri, _, _ = strings.Cut(uri, `"`)
		switch isURI := line[0] != '#' && line[0] != '\n'; {
		case isURI && init != "":
			line = init + initSeparator + line
		case isURI:
			line = vlcPlaylistURL(strings.TrimSpace(line)) + "\n"
		case tag == "#EXT-X-MEDIA" && uri != "":
			line = strings.Replace(line, uri, vlcPlaylistURL(uri), 1)
		case tag == "#EXT-X-MAP":
			init = uri
			continue
		case uri != "", tag == "#EXT-X-PART-INF", tag == "#EXT-X-SERVER-CONTROL":
			continue
		}
		b = append(b, line...)
	}
	return b
}

func vlcPlaylistURL(url string) string {
	if strings.Contains(url, "?") {
		return url + "&" + vlcQuery
	}
	return url + "?" + vlcQuery
}

// splitInit returns the files of which a media file consists. init is "" unless it is one of VLC's segments.
func splitInit(file string) (init, rest string) {
	if name, rest, ok := strings.Cut(file, initSuffix+initSeparator); ok {
		return name + initSuffix, rest
	}
	return "", file
}

type sizedReader interface {
	io.ReaderAt
	Size() int64
}

// concatReader reads one file after another.
type concatReader struct{ first, second sizedReader }

func concat(first, second sizedReader) *io.SectionReader {
	return io.NewSectionReader(concatReader{first, second}, 0, first.Size()+second.Size())
}

func (c concatReader) ReadAt(b []byte, offset int64) (n int, err error) {
	if left := c.first.Size() - offset; left > 0 {
		n, err = c.first.ReadAt(b[:min(left, int64(len(b)))], offset)
		if err != nil || n == len(b) {
			return n, err
		}
	}
	more, err := c.second.ReadAt(b[n:], offset+int64(n)-c.first.Size())
	return n + more, err
}
