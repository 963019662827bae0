package hls

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
)

// hasFixedTimes reports whether from and to mean the same at any time, unlike an age.
func hasFixedTimes(r *api.Request) bool {
	now := time.Now()
	first, _ := parseRangeAt(r, now) // the caller has checked them
	later, _ := parseRangeAt(r, now.Add(time.Hour))
	return first.From.Equal(later.From) && first.To.Equal(later.To)
}

// asksForOneRange reports whether a request names a single byte range. Several get the whole clip
// (RFC 9110 section 14.2).
func asksForOneRange(r *api.Request) bool {
	ranges := r.Header.Get("Range")
	return ranges != "" && !strings.Contains(ranges, ",")
}

// selectBytes evaluates the range and the preconditions of a request for a file whose ETag is set.
// It sets the status and the headers, and returns which bytes to send.
func selectBytes(w *clipWriter, r *api.Request, size int64) (offset, length int64, err error) {
	head := &api.Request{Request: r.Clone(r.Context())}
	head.Method = http.MethodHead // so that the file is not read
	if !asksForOneRange(r) {
		head.Header.Del("Range")
	}
	file := io.NewSectionReader(nil, 0, size)
	if err := api.ServeContent(w, head, time.Time{}, file); err != nil {
		return 0, 0, err
	}
	length, _ = strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64) // 304 has none
	offset, err = file.Seek(0, io.SeekCurrent)
	return offset, length, err
}

// clipWriter holds the status back until the first write, so that an earlier failure can be sent as a
// problem. It tells the clip's place while it waits for the client.
type clipWriter struct {
	http.ResponseWriter
	place  *clipPlace
	status int // 0 unless one is held back
}

func (w *clipWriter) WriteHeader(status int) { w.status = status }

func (w *clipWriter) sendHeader() {
	if w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
		w.status = 0
	}
}

func (w *clipWriter) Write(b []byte) (int, error) {
	w.sendHeader()
	w.place.blockedSince.Store(new(time.Now()))
	defer w.place.blockedSince.Store(nil)
	return w.ResponseWriter.Write(b)
}
