package control

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
)

func TestDownloadsShareTheOpenFiles(t *testing.T) {
	// A request is ADDRESS/TENANT-ROOM, in which N stands for its number.
	for name, tc := range map[string]struct{ greedy, other string }{
		"addresses": {"192.0.2.1/a-x", "192.0.2.2/a-x"},
		"rooms":     {"192.0.2.N/a-x", "192.0.2.N/a-y"},
		"tenants":   {"192.0.2.N/a-N", "192.0.2.N/b-N"},
	} {
		t.Run(name, func(t *testing.T) { wantSharedDownloads(t, tc.greedy, tc.other) })
	}
}

// wantSharedDownloads lets one caller take all places, and requires that another gets half of them.
func wantSharedDownloads(t *testing.T, greedy, other string) {
	t.Helper()
	const limit, size = 4, 64 << 20 // more than the sockets buffer
	path := filepath.Join(t.TempDir(), "video.mp4")
	if os.WriteFile(path, nil, 0o600) != nil || os.Truncate(path, size) != nil {
		t.Fatal("the file was not created")
	}
	var open atomic.Int32
	limiter := newDownloadLimiter(limit, func(room string) string { return room[:1] })
	serve := limiter.limit(func(w http.ResponseWriter, r *api.Request, _ record.Found) error {
		defer open.Add(-1)
		if got := open.Add(1); got > limit {
			t.Errorf("got %d open files, want at most %d", got, limit)
		}
		f, err := os.Open(path)
		return sendFile(w, r, &recording.File{ReadSeekCloser: f, MediaType: "video/mp4"}, err)
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		address, room, _ := strings.Cut(r.URL.Path[1:], "/")
		r.RemoteAddr = address + ":1"
		var found record.Found
		found.Room = room
		if serve(w, &api.Request{Request: r}, found) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(server.Close)
	requests := 0
	start := func(request string, want int) io.Reader {
		t.Helper()
		requests++
		response, err := server.Client().Get(server.URL + "/" + strings.ReplaceAll(request, "N", strconv.Itoa(requests)))
		if err != nil || response.StatusCode != want {
			t.Fatalf("%s: got %v and %v, want %d", request, response, err, want)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response.Body
	}

	var bodies []io.Reader
	for range limit {
		bodies = append(bodies, start(greedy, http.StatusOK))
	}
	start(greedy, http.StatusServiceUnavailable)
	bodies = append(bodies, start(other, http.StatusOK), start(other, http.StatusOK))
	start(other, http.StatusServiceUnavailable)
	for i, isWhole := range []bool{true, true, false, false, true, true} {
		if got, _ := io.Copy(io.Discard, bodies[i]); (got == size) != isWhole {
			t.Errorf("download %d: got %d of %d bytes, want it whole: %t", i, got, size, isWhole)
		}
	}
	testwait.Eventually(t, "no download is counted", func() bool {
		limiter.mu.Lock()
		defer limiter.mu.Unlock()
		return limiter.count+len(limiter.byHolder)+len(limiter.open) == 0
	})
}
