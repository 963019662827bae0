package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

// wantFiles checks the names in a directory, which are separated by spaces.
func wantFiles(t *testing.T, dir, want string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	if got := strings.Join(names, " "); err != nil || got != want {
		t.Errorf("got the files %q, %v, want %q", got, err, want)
	}
}

// A node cannot be made to fail at a chosen byte, so these responses are written by hand.
func TestFailedClipLeavesNoFile(t *testing.T) {
	t.Parallel()
	const times = "2030-01-31T18:00:00Z/2030-01-31T18:00:05Z"
	for _, c := range []struct {
		name, times, length, want string
		aborts                    bool
	}{
		{name: "short body", times: times, length: "100", want: "failed after 4 bytes"},
		{name: "aborted chunks", times: times, aborts: true, want: "failed after 4 bytes"},
		{name: "another server", want: "Sluice-Range"},
	} {
		t.Run(c.name, func(t *testing.T) {
			url, dir := serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Sluice-Range", c.times)
				if c.length != "" {
					w.Header().Set("Content-Length", c.length)
				}
				fmt.Fprint(w, "clip")
				_ = http.NewResponseController(w).Flush()
				if c.aborts {
					panic(http.ErrAbortHandler)
				}
			}), t.TempDir()
			roomsOf(t, url)("dvr clip show --from 5m --to now -o", filepath.Join(dir, "goal.mp4")).expect(t, 2, c.want)
			wantFiles(t, dir, "")
		})
	}
}

func TestClipKeepsFileCreatedDuringDownload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := filepath.Join(dir, "goal.mp4")
	content, w := io.Pipe()
	go func() {
		fmt.Fprint(w, "clip") // returns once the download has begun
		w.CloseWithError(os.WriteFile(name, []byte("other"), 0o600))
	}()
	_, err := createComplete(name, 0o600, content)
	if text, _ := os.ReadFile(name); err == nil || !strings.Contains(err.Error(), "already exists") || string(text) != "other" {
		t.Errorf("got %v and the content %q, want an error and the other file", err, text)
	}
	wantFiles(t, dir, "goal.mp4")
}

func TestDownloadEndsOnlyWhenItStalls(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const writes, pause = 5, stallTimeout - time.Second
		server := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for range writes {
				time.Sleep(pause)
				fmt.Fprint(w, "x")
				_ = http.NewResponseController(w).Flush()
			}
			<-r.Context().Done()
		}))
		defer server.Close()
		api, began := &apiClient{client: sim.Client(t), base: server.URL}, time.Now()
		body, _, err := api.download(t.Context(), "/clip")
		if err != nil {
			t.Fatal(err)
		}
		defer body.Close()
		text, err := io.ReadAll(body)
		if took, want := time.Since(began).Round(time.Second), writes*pause+stallTimeout; len(text) != writes || !errors.Is(err, errStalled) || took != want {
			t.Errorf("got %q and %v after %v, want %d bytes and a stall after %v", text, err, took, writes, want)
		}
	})
}
