package control

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/room/record"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
)

func TestDownloadsShareTheOpenFiles(t *testing.T) {
	const limit, size = 4, 64 << 20 // more than the sockets buffer
	path := filepath.Join(t.TempDir(), "video.mp4")
	if os.WriteFile(path, nil, 0o600) != nil || os.Truncate(path, size) != nil {
		t.Fatal("the file was not created")
	}
	var open atomic.Int32
	limiter := newDownloadLimiter(limit)
	serve := limiter.limit(func(w http.ResponseWriter, r *api.Request, _ record.Found) error {
		defer open.Add(-1)
		if got := open.Add(1); got > limit {
			t.Errorf("got %d open files, want at most %d", got, limit)
		}
		f, err := os.Open(path)
		return sendFile(w, r, &recording.File{ReadSeekCloser: f, MediaType: "video/mp4"}, err)
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = r.URL.Path[1:] + ":1"
		if serve(w, &api.Request{Request: r}, record.Found{}) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(server.Close)
	start := func(address string, want int) io.Reader {
		t.Helper()
		response, err := server.Client().Get(server.URL + "/" + address)
		if err != nil || response.StatusCode != want {
			t.Fatalf("%s: got %v and %v, want %d", address, response, err, want)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response.Body
	}

	var bodies []io.Reader
	for range limit {
		bodies = append(bodies, start("192.0.2.1", http.StatusOK))
	}
	start("192.0.2.1", http.StatusServiceUnavailable)
	bodies = append(bodies, start("192.0.2.2", http.StatusOK), start("192.0.2.2", http.StatusOK))
	start("192.0.2.2", http.StatusServiceUnavailable)
	for i, isWhole := range []bool{true, true, false, false, true, true} {
		if got, _ := io.Copy(io.Discard, bodies[i]); (got == size) != isWhole {
			t.Errorf("download %d: got %d of %d bytes, want it whole: %t", i, got, size, isWhole)
		}
	}
	testwait.Eventually(t, "no download is counted", func() bool {
		limiter.mu.Lock()
		defer limiter.mu.Unlock()
		return limiter.count+len(limiter.bySubnet)+len(limiter.open) == 0
	})
}
