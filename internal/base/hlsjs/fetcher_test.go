package hlsjs_test

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
)

const library = "export default 1;"

// newFetcher returns a Fetcher that accepts library, from a host in memory.
func newFetcher(t *testing.T, log io.Writer, host http.HandlerFunc) *hlsjs.Fetcher {
	t.Helper()
	server := httptest.NewTestServer(t, host)
	sum := sha512.Sum384([]byte(library))
	return &hlsjs.Fetcher{
		URL:       "http://host.test/hls.min.js?key=HIDDEN",
		Integrity: "sha384-other sha384-" + base64.StdEncoding.EncodeToString(sum[:]),
		Transport: server.Client().Transport,
		Log:       slog.New(slog.NewTextHandler(log, nil)),
	}
}

func TestFetcherDownloadsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		f := newFetcher(t, io.Discard, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			time.Sleep(time.Second)
			_, _ = io.WriteString(w, library)
		})
		get := func() {
			if file, err := f.Get(t.Context()); string(file) != library || err != nil {
				t.Errorf("got %q, %v, want the library", file, err)
			}
		}
		var callers sync.WaitGroup
		first, disconnect := context.WithCancel(t.Context())
		callers.Go(func() { _, _ = f.Get(first) })
		synctest.Wait()
		disconnect()
		for range 10 {
			callers.Go(get)
		}
		callers.Wait()
		get()
		if got := requests.Load(); got != 1 {
			t.Errorf("got %d requests, want 1", got)
		}
	})
}

func TestFetcherRecoversFromFailures(t *testing.T) {
	for want, faulty := range map[string]http.HandlerFunc{
		"status 404":        http.NotFound,
		"its hash differs":  func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, library+" ") },
		"deadline exceeded": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				var repaired atomic.Bool
				f := newFetcher(t, &log, func(w http.ResponseWriter, r *http.Request) {
					if !repaired.Load() {
						faulty(w, r)
						return
					}
					_, _ = io.WriteString(w, library)
				})
				for range 2 {
					if file, err := f.Get(t.Context()); file != nil || err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("got %q, %v, want only an error with %q", file, err, want)
					}
				}
				if got := log.String(); strings.Count(got, "--hlsjs-url") != 1 || strings.Contains(got, "HIDDEN") {
					t.Errorf("got the log %q, want one warning without the URL", got)
				}
				repaired.Store(true)
				failed := time.Now()
				if file, err := f.Get(t.Context()); string(file) != library || time.Since(failed) != time.Second {
					t.Errorf("got %q, %v after %v, want the library after 1s", file, err, time.Since(failed))
				}
			})
		})
	}
}
