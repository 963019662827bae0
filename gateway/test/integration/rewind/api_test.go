//go:build e2e

package rewind_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestSettings(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithDVR)
		for _, body := range []string{
			`{"dvr":{}}`, `{"hls":true,"dvr":{"keep":59}}`, `{"hls":true,"dvr":{"keep":0}}`, `{"hls":true,"dvr":{"keep":2678401}}`,
			`{"reconnect_window":29}`, `{"reconnect_window":1801}`, `{"captions":"e\"n"}`,
		} {
			b.Call("field-invalid", http.MethodPatch, "/v1/rooms/demo", "all-admin-key", body)
		}
		b.Call("dvr-off", http.MethodGet, fixture.DVRList, "watch-key-1", "")
		b.Call("dvr-off", http.MethodDelete, fixture.DVRList, "record-key-1", "")
		b.WantText(b.Set(`{"hls":true,"dvr":{}}`), `"dvr":{"keep":7200,"viewers":false}`, `"reconnect_window":30`, `"captions":null`)
		b.Set(`{"dvr":{"keep":60}}`)
		a := b.Set(`{"dvr":{"viewers":true},"reconnect_window":600,"captions":"pt-BR"}`)
		b.WantText(b.Set(a.Body), `"dvr":{"keep":60,"viewers":true}`, `"reconnect_window":600`, `"captions":"pt-BR"`)
		b.WantText(b.Call("", http.MethodGet, "/v1/rooms/demo/info", "watch-key-1", ""), `"dvr":true`, `"captions":"pt-BR"`)
		b.Call("field-invalid", http.MethodPatch, "/v1/rooms/demo", "all-admin-key", `{"hls":false}`)
		b.Call("insufficient-scope", http.MethodPatch, "/v1/rooms/demo", "moderate-key", `{"locked":true,"dvr":null}`)
		b.WantText(b.Set(`{"hls":false,"dvr":null}`), `"dvr":null`)
	})
}

func TestRanges(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithDVR)
		b.Set(`{"hls":true,"dvr":{"keep":2678400,"viewers":true}}`)
		recorder := fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Record, auth.Subscribe))
		fixture.HLSPublish(t, b.Node, "demo", "publish-key", fixture.HLSVideo())
		time.Sleep(15 * time.Second)
		for _, c := range []struct{ problem, path, token string }{
			{"", fixture.DVRIndex + "?from=30d", "watch-key-1"},
			{"", fixture.DVRIndex + "?from=12h&to=now", "watch-key-1"},
			{"", fixture.DVRIndex + "?to=now", "watch-key-1"},
			{"query-malformed", fixture.DVRIndex + "?from=13h&to=now", "watch-key-1"},
			{"query-malformed", fixture.DVRIndex + "?from=yesterday", "watch-key-1"},
			{"query-malformed", fixture.DVRIndex + "?from=1m&to=2m", "watch-key-1"},
			{"not-found", fixture.DVRIndex + "?from=2h&to=1h", "watch-key-1"},
			{"not-found", fixture.DVRIndex + "?from=2199-01-01", "watch-key-1"},
			{"not-found", fixture.DVRIndex + "?to=1970-01-01", "watch-key-1"},
			{"not-found", "/dvr/demo/playlist.m3u8", "watch-key-1"},
			{"", fixture.DVRClip + "?from=10m&to=now", "watch-key-1"},
			{"query-malformed", fixture.DVRClip + "?from=10m", "watch-key-1"},
			{"query-malformed", fixture.DVRClip + "?from=11m&to=now", "watch-key-1"},
			{"", fixture.DVRClip + "?from=6h&to=now", recorder},
			{"query-malformed", fixture.DVRClip + "?from=7h&to=now", recorder},
			{"not-found", fixture.DVRClip + "?from=9m&to=8m", "watch-key-1"},
		} {
			b.Call(c.problem, http.MethodGet, c.path, c.token, "")
		}
		for _, path := range []string{fixture.DVRIndex, fixture.DVRClip} {
			b.WantText(b.Call("not-found", http.MethodGet, path+"?from=1999-01-01T10:00:00&to=1999-01-01T10:01:00", "watch-key-1", ""),
				"from 1999-01-01T10:00:00Z to 1999-01-01T10:01:00Z", "read as UTC", "There is video from 20")
		}
		for _, query := range []string{"?to=", "?from=5m", "?to=5m&to=now", "?until=5m"} {
			b.Call("query-malformed", http.MethodDelete, fixture.DVRList+query, recorder, "")
		}
		b.Call("", http.MethodDelete, fixture.DVRList+"?to=1h", recorder, "")
		b.Call("", http.MethodGet, fixture.DVRIndex, recorder, "")
	})
}

// TestKeep follows the beginning of a growing playlist as it expires.
func TestKeep(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", strings.Replace(dvrRoom, "3600", "60", 1))
		fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0))
		time.Sleep(10 * time.Second)
		early := fixture.DVROpen(t, n, fixture.DVRIndex)
		time.Sleep(80 * time.Second)
		if frames := fixture.FrameNumbers(fixture.DVRLoad(t, n, early.Path).Media(t, n)); frames[0] < 29*30 || frames[0] > 36*30 {
			t.Errorf("got the frames %v after 90 s, want those of the last minute", runs(frames))
		}
		if span := fixture.DVRSpans(t, n)[0]; time.Since(span.From) > time.Minute+time.Second {
			t.Errorf("got %+v at %v, want the last minute", span, time.Now())
		}
		fixture.HLSGet(t, n, "", early.Segments[0]) // for a player that has paused
		time.Sleep(35 * time.Second)
		fixture.HLSGet(t, n, "not-found", early.Segments[0])
		set(t, n, "", `{"dvr":{"keep":3600}}`)
		fixture.HLSGet(t, n, "not-found", early.Segments[0])
	})
}

func TestStorePrefixesMustNotOverlap(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		recordings, past string
		valid            bool
	}{
		{"s3://bucket/recordings", "s3://bucket/dvr", true},
		{"https://s3.example.org/bucket/rec", "s3://bucket/rec2", true},
		{"", "https://s3.example.org/bucket/dvr", true},
		{"s3://bucket/media", "s3://bucket/media/dvr", false},
		{"s3://bucket/media/recordings", "s3://bucket/media/", false},
		{"s3://bucket", "s3://bucket", false},
		{"https://s3.example.org/bucket/rec", "s3://bucket/rec", false},
	} {
		cfg := fixture.LoopbackConfig(t)
		cfg.RecordStore, cfg.DVRStore = c.recordings, c.past
		if err := cfg.Check(); (err == nil) != c.valid || err != nil && !strings.Contains(err.Error(), "overlaps") {
			t.Errorf("%q and %q: got %v, want valid=%t", c.recordings, c.past, err, c.valid)
		}
	}
}
