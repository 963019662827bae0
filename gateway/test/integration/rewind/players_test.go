//go:build e2e

package rewind_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestClipByteRanges(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		start := time.Now()
		fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0), fixture.HLSAudio())
		time.Sleep(20 * time.Second)
		clip := fixture.DVRClip + fixture.DVRRange(start, time.Now())
		whole := fixture.HLSGet(t, n, "", clip)
		file, tag := whole.Body, whole.Header.Get("ETag")
		fixture.HLSWantHeaders(t, whole, "Accept-Ranges", "bytes")
		want := func(status int, body string, headers ...string) {
			t.Helper()
			if a := n.Do(t, http.MethodGet, clip, headers, ""); a.StatusCode != status || a.Body != body {
				t.Errorf("%q: got %d with %d bytes, want %d with %d of the file", headers, a.StatusCode, len(a.Body), status, len(body))
			}
		}
		time.Sleep(10 * time.Second)
		want(http.StatusPartialContent, file[:2], "Range", "bytes=0-1")
		want(http.StatusPartialContent, file[1000:], "Range", "bytes=1000-", "If-Range", tag)
		want(http.StatusPartialContent, file[len(file)-777:], "Range", "bytes=-777")
		want(http.StatusOK, file, "Range", "bytes=0-1,5-6")
		want(http.StatusNotModified, "", "If-None-Match", tag)
		fixture.HLSGet(t, n, "range-invalid", clip, "Range", fmt.Sprintf("bytes=%d-", len(file)))
		for _, changing := range []string{"?from=20s&to=10s", fixture.DVRRange(start, start.Add(5*time.Minute))} {
			fixture.HLSWantHeaders(t, fixture.HLSGet(t, n, "", fixture.DVRClip+changing, "Range", "bytes=0-1"), "Accept-Ranges", "none", "Content-Range", "")
		}

		n.Do(t, http.MethodDelete, fmt.Sprint(fixture.DVRList, "?to=", start.Unix()+3), nil, "")
		want(http.StatusOK, fixture.HLSGet(t, n, "", clip).Body, "Range", "bytes=1000-", "If-Range", tag)
		fixture.HLSGet(t, n, "file-differs", clip, "Range", "bytes=1000-", "If-Match", tag)
	})
}

// A player that seeks may leave its earlier responses open and unread.
func TestSeeksInAClipReplaceEachOther(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		publishLargeClip(t, n, "")
		download := startDownload(t, n, 1, shortClip)
		var previous io.Reader
		for i, length := range []time.Duration{5, 5, 11, 11} {
			clip := fixture.DVRClip + fixture.DVRRange(time.Now().Add(-length*time.Minute), time.Now())
			next := startDownload(t, n, 1, clip, "Range", fmt.Sprintf("bytes=%d-", 1000*i))
			if previous != nil {
				if _, err := io.Copy(io.Discard, previous); err == nil {
					t.Errorf("the range before seek %d is complete, want it ended for the limit", i)
				}
			}
			previous = next
		}
		if _, err := io.Copy(io.Discard, download); err != nil {
			t.Errorf("got %v for a download without a range, want it complete", err)
		}
	})
}

// Most players begin near the end of a playlist that may grow.
func TestRangeUpToNowHasEnded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.NumberedVideo(0)
		publisher := fixture.HLSPublish(t, n, "demo", "", video)
		for i := range 4 {
			time.Sleep(7500 * time.Millisecond)
			if i == 2 {
				publisher.Close()
			}
			sent := video.Sent()
			p := fixture.DVROpen(t, n, fixture.DVRIndex+"?from=5m&to=now")
			if got := len(fixture.FrameNumbers(p.Media(t, n))); !p.IsComplete() || got < sent-1 {
				t.Errorf("request %d: got %d frames in\n%s\nwant %d and an end", i, got, p.Text, sent)
			}
		}
	})
}

func TestSegmentsForVLC(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithDVR)
		n := b.Node
		fixture.HLSPublish(t, n, "demo", "publish-key", fixture.HLSVideo(), fixture.HLSAudio())
		for public, token := range map[bool][]string{true: nil, false: fixture.BearerOf("watch-key-1")} {
			b.Set(fmt.Sprintf(`{"hls":true,"public":%t,"dvr":{"viewers":true}}`, public))
			time.Sleep(15 * time.Second)
			for _, index := range []string{fixture.HLSIndex, fixture.DVRIndex} {
				a := fixture.HLSGet(t, n, "", index, slices.Concat(token, []string{"User-Agent", "VLC/3.0.24 LibVLC/3.0.24"})...)
				fixture.HLSWantHeaders(t, a, "Cache-Control", "private, no-store")
				if other := fixture.HLSGet(t, n, "", index, token...).Body; strings.Count(a.Body, "player=vlc") != 2 || strings.Contains(other, "player=") {
					t.Fatalf("got\n%s\nfor VLC and\n%s\nfor others, want URLs of its own for both renditions", a.Body, other)
				}
				lines := strings.Fields(a.Body)
				checkVLCPlaylist(t, n, path.Join(path.Dir(index), lines[len(lines)-1]), public)
			}
		}
	})
}

// checkVLCPlaylist compares the last segment with the files that other players get.
func checkVLCPlaylist(t *testing.T, n fixture.Node, url string, public bool) {
	t.Helper()
	a := fixture.HLSGet(t, n, "", url, "Range", "bytes=0-") // Apple's rules, which each 200 is checked for, do not apply
	if got := a.Header.Get("Cache-Control"); strings.HasPrefix(got, "public") != public || strings.Contains(a.Body, "URI=") {
		t.Errorf("got %q with\n%s\nwant only segments, shared if the room is public", got, a.Body)
	}
	segments := fixture.HLSParse(url, a.Body).Segments
	usual := fixture.DVRLoad(t, n, strings.TrimSuffix(url, "player=vlc"))
	init, last := fixture.HLSGet(t, n, "", usual.Init).Body, len(segments)-1
	want := init + fixture.HLSGet(t, n, "", usual.Segments[last]).Body
	for _, from := range []int{0, len(init) - 1, len(init), len(init) + 1} {
		if got := fixture.HLSGet(t, n, "", segments[last], "Range", fmt.Sprintf("bytes=%d-", from)).Body; got != want[from:] {
			t.Errorf("%s from byte %d: got %d bytes, want the initialization section and the segment", segments[last], from, len(got))
		}
	}
	fixture.HLSGet(t, n, "not-found", strings.Replace(segments[last], ".mp4", "9.mp4", 1))
}
