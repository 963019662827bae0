package hlstest

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const index = `#EXTM3U
#EXT-X-VERSION:6
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="audio",NAME="audio",LANGUAGE="und",URI="audio.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=2500000,AVERAGE-BANDWIDTH=2200000,CODECS="avc1.42e01f,mp4a.40.2",RESOLUTION=1280x720,FRAME-RATE=30.000,AUDIO="audio"
middle.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=7000000,AVERAGE-BANDWIDTH=6000000,CODECS="avc1.640028,mp4a.40.2",RESOLUTION=1920x1080,FRAME-RATE=30.000,AUDIO="audio"
high.m3u8
`

// live returns a valid media playlist with segments of 2 s, from first on.
func live(first, segments int) string {
	text := fmt.Sprintf(`#EXTM3U
#EXT-X-VERSION:6
#EXT-X-TARGETDURATION:3
#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=3.000
#EXT-X-PART-INF:PART-TARGET=1.000
#EXT-X-MEDIA-SEQUENCE:%d
#EXT-X-DISCONTINUITY-SEQUENCE:5
#EXT-X-MAP:URI="init.mp4"
#EXT-X-PROGRAM-DATE-TIME:2026-01-01T00:00:%02d.000Z
`, first, 2*first)
	for n := first; n < first+segments; n++ {
		text += fmt.Sprintf("#EXT-X-PART:DURATION=1.0,URI=\"%[1]da.m4s\"\n#EXT-X-PART:DURATION=1.0,URI=\"%[1]db.m4s\"\n#EXTINF:2.0,\n%[1]d.m4s\n", n)
	}
	return text + hint
}

const hint = "#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"next.m4s\"\n"

func edit(text, old, replacement string) string { return strings.Replace(text, old, replacement, 1) }

func checkViolation(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

func TestOnePlaylist(t *testing.T) {
	valid := live(1, 6)
	for i, c := range []struct{ text, want string }{
		{index, ""},
		{valid, ""},
		{edit(live(1, 1), hint, "#EXT-X-ENDLIST\n"), ""},
		{"<html>", "M3U8"},
		{edit(index, `LANGUAGE="und",`, ""), "Apple 8.10"},
		{edit(index, `GROUP-ID="audio"`, `GROUP-ID="other"`), "Apple 8.9"},
		{edit(index, `CODECS="avc1.640028,mp4a.40.2",`, ""), "Apple 9.1:"},
		{edit(index, ",mp4a.40.2", ""), "RFC 4.4.6.2"},
		{edit(index, "RESOLUTION=1280x720,", ""), "Apple 9.2"},
		{edit(index, "2500000", "2000000"), "Apple 9.13"},
		{edit(index, "AVERAGE-BANDWIDTH=2200000,", ""), "Apple 9.14"},
		{edit(index, "FRAME-RATE=30.000,", ""), "Apple 9.15"},
		{edit(edit(index, "2200000", "200000"), "6000000", "3000000"), "Apple 1.32"},
		{edit(index, "avc1.42e01f", "vp09.00.10.08"), "Apple 1.32"},
		{live(1, 5), "Apple 8.11"},
		{edit(valid, "TARGETDURATION:3", "TARGETDURATION:5"), "three target durations"},
		{edit(valid, "TARGETDURATION:3", "TARGETDURATION:1"), "Apple 7.7"},
		{edit(valid, "#EXTINF:2.0", "#EXTINF:2.1"), "Apple 8.1:"},
		{edit(valid, "#EXT-X-PROGRAM", "#PROGRAM"), "Apple 8.4"},
		{edit(valid, "#EXT-X-DISCONTINUITY-SEQUENCE:5\n", ""), "Apple 8.17"},
		{edit(valid, "#EXT-X-MAP", "#MAP"), "Apple 8.20"},
		{edit(valid, "VERSION:6", "VERSION:5"), "RFC 8"},
		{edit(valid, "#EXT-X-MAP", "#EXT-X-PLAYLIST-TYPE:EVENT\n#EXT-X-MAP"), "PLAYLIST-TYPE"},
		{edit(valid, "CAN-BLOCK-RELOAD=YES,", ""), "Apple 14.1"},
		{edit(valid, hint, ""), "Apple 14.1"},
		{edit(valid, "BACK=3.000", "BACK=2.900"), "Apple 14.3"},
		{edit(valid, hint, "#EXT-X-PART:DURATION=0.5,URI=\"7a.m4s\"\n"+hint), "RFC 4.4.4.9"},
	} {
		checkViolation(t, fmt.Sprint("case ", i), new(Checker).Check("/g/v.m3u8", []byte(c.text)), c.want)
	}
}

func TestSuccessivePlaylists(t *testing.T) {
	first, next := live(2, 7), live(3, 7)
	ended := edit(first, hint, "#EXT-X-ENDLIST\n")
	for name, c := range map[string]struct {
		first, path, second string
		ordered             bool
		want                string
	}{
		"an update":             {first, "/g/v.m3u8", next, true, ""},
		"the end":               {first, "/g/v.m3u8", ended, true, ""},
		"a cached copy":         {next, "/g/v.m3u8", first, false, ""},
		"a copy before the end": {ended, "/g/v.m3u8", first, false, ""},
		"another stream":        {first, "/h/v.m3u8", edit(live(1, 6), "SEQUENCE:5", "SEQUENCE:0"), true, ""},
		"a step back":           {next, "/g/v.m3u8", first, true, "the end of the playlist was removed"},
		"a returning segment":   {first, "/g/v.m3u8", live(1, 9), false, "media sequence number has fallen"},
		"more after the end":    {ended, "/g/v.m3u8", next, false, "after EXT-X-ENDLIST"},
		"a renamed segment":     {first, "/g/v.m3u8", edit(next, "\n4.m4s", "\nx.m4s"), false, "segment 4 has changed"},
		"a renamed part":        {first, "/g/v.m3u8", edit(next, "4b.m4s", "x.m4s"), false, "part 1 of segment 4"},
		"a lower discontinuity": {first, "/g/v.m3u8", edit(live(20, 7), "SEQUENCE:5", "SEQUENCE:4"), false, "discontinuity sequence number has fallen"},
		"another target":        {first, "/g/a.m3u8", edit(first, "TARGETDURATION:3", "TARGETDURATION:4"), false, "Apple 8.2,"},
		"a lone discontinuity":  {first, "/g/a.m3u8", edit(first, "4.m4s\n", "4.m4s\n#EXT-X-DISCONTINUITY\n"), false, "Apple 8.15"},
		"another boundary":      {first, "/g/a.m3u8", edit(first, ".000Z", ".500Z"), false, "Apple 8.22"},
	} {
		checker := Checker{Ordered: c.ordered}
		checkViolation(t, name, checker.Check("/g/v.m3u8", []byte(c.first)), "")
		checkViolation(t, name, checker.Check(c.path, []byte(c.second)), c.want)
	}
}

func TestRestart(t *testing.T) {
	before := []byte(live(2, 6))
	checkViolation(t, "a new timeline", CheckRestart(before, []byte(edit(live(9, 6), "SEQUENCE:5", "SEQUENCE:6"))), "")
	checkViolation(t, "the same timeline", CheckRestart(before, []byte(live(9, 6))), "Apple 8.13")
	checkViolation(t, "earlier segments", CheckRestart(before, []byte(edit(live(1, 6), "SEQUENCE:5", "SEQUENCE:6"))), "RFC 6.2.2")
}

func TestResponses(t *testing.T) {
	var short bytes.Buffer
	w := gzip.NewWriter(&short)
	fmt.Fprint(w, live(1, 5))
	w.Close()
	const playlistType = "application/vnd.apple.mpegurl"
	for _, c := range []struct {
		path              string
		status            int
		contentType, want string
	}{
		{"/g/v.m3u8?key=k", http.StatusOK, playlistType, "Apple 8.11"},
		{"/g/v.m3u8", http.StatusOK, "text/plain", "Apple 10.4"},
		{"/g/v.m3u8", http.StatusPartialContent, playlistType, ""},
		{"/g/1.m4s", http.StatusOK, "video/mp4", ""},
	} {
		r := &http.Response{StatusCode: c.status, Header: http.Header{"Content-Type": {c.contentType}}, Request: httptest.NewRequest(http.MethodGet, c.path, nil)}
		checkViolation(t, c.path, new(Checker).CheckResponse(r, short.Bytes()), c.want)
	}
}
