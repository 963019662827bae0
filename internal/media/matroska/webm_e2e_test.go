//go:build e2e

package matroska

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// movie converts the media to the finisher's representation.
func (r encodedMedia) movie() *frames.Movie {
	m := &frames.Movie{Created: time.Now(), Tracks: r.tracks}
	var data []byte
	for _, f := range r.frames {
		m.Samples = append(m.Samples, frames.Sample{Time: f.At, Offset: int64(len(data)), Size: uint32(len(f.Data)), Track: uint8(f.Track), Key: f.Key})
		data = append(data, f.Data...)
	}
	m.Sources = []io.ReaderAt{bytes.NewReader(data)}
	return m
}

func TestE2EWebM(t *testing.T) { checkWebM(t, frames.VP8) }

func checkWebM(t *testing.T, codecs ...string) {
	t.Helper()
	for _, codec := range codecs {
		t.Run(codec, func(t *testing.T) {
			r := encodeMedia(t, codec, 12)
			var out bytes.Buffer
			if err := WriteWebM(&out, r.movie()); err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(t.TempDir(), "movie.webm")
			if err := os.WriteFile(file, out.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
			var want [2]int
			for _, f := range r.frames {
				want[f.Track]++
			}
			if got := decoded(t, file); got != want {
				t.Errorf("%d frames decoded, want %d", got, want)
			}
			output := run(t, "ffprobe", "-v", "warning", "-show_entries", "format=format_name,duration", "-of", "csv=p=0", file)
			var seconds float64
			if _, err := fmt.Sscanf(strings.TrimSpace(output), `"matroska,webm",%g`, &seconds); err != nil || seconds < 11.95 || seconds > 12.05 {
				t.Errorf("ffprobe: got %q, want 12 s", output)
			}
			playWebM(t, out.Bytes())
		})
	}
}

// playWebM plays a movie in Chromium before more than half of it is sent, then seeks.
func playWebM(t *testing.T, movie []byte) {
	t.Helper()
	rest := make(chan struct{})
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html><title>movie</title>") })
	mux.HandleFunc("/slow.webm", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "video/webm")
		w.Header().Set("Content-Length", fmt.Sprint(len(movie)))
		w.Write(movie[:len(movie)/2])
		w.(http.Flusher).Flush()
		select {
		case <-rest:
			w.Write(movie[len(movie)/2:])
		case <-r.Context().Done():
		}
	})
	mux.HandleFunc("/movie.webm", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "movie.webm", time.Time{}, bytes.NewReader(movie))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	page := openPage(t, server.URL)
	const begin = `window.play = async (url) => {
		const v = window.v = document.createElement('video');
		v.muted = true; v.src = url; document.body.append(v);
		await v.play();
	}; play('/slow.webm').then(() => '')`
	evaluate[string](t, page, begin)
	// Four seconds play while the second half is held back.
	at := evaluate[float64](t, page, until("timeupdate", "v.currentTime > 1"))
	if duration := evaluate[float64](t, page, "v.duration"); duration < 11.95 || duration > 12.05 {
		t.Errorf("Chromium: got %g s, want 12 s", duration)
	}
	t.Logf("played to %g s before the file was fully loaded", at)
	close(rest)
	evaluate[string](t, page, "v.remove(); play('/movie.webm').then(() => '')")
	for _, second := range []string{"10", "3.5", "7"} {
		shown := evaluate[float64](t, page, `new Promise((resolve, reject) => {
			v.pause(); v.onerror = () => reject(v.error.message);
			v.requestVideoFrameCallback((_, frame) => resolve(frame.mediaTime - `+second+`));
			v.currentTime = `+second+`;
		})`)
		if shown < -0.05 || shown > 0.05 {
			t.Errorf("after a seek to %s s the frame is %g s away", second, shown)
		}
	}
}

// until returns a script that waits for an event after which the condition holds, and
// yields the playback time.
func until(event, condition string) string {
	return `new Promise((resolve, reject) => {
		v.onerror = () => reject(v.error.message);
		v.addEventListener('` + event + `', () => { if (` + condition + `) resolve(v.currentTime); });
	})`
}

func openPage(t *testing.T, url string) context.Context {
	t.Helper()
	path := os.Getenv("CHROMIUM")
	if path == "" {
		path = "/usr/bin/chromium"
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path),
		chromedp.NoSandbox,
		chromedp.Flag("headless", "new"),
		chromedp.Flag("disable-gpu", true),
		chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
	)...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
		t.Fatalf("open %s in Chromium: %v", url, err)
	}
	return ctx
}

// evaluate runs a script in the page and awaits its promise.
func evaluate[T any](t *testing.T, page context.Context, script string) T {
	t.Helper()
	ctx, cancel := context.WithTimeout(page, 30*time.Second)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return value
}
