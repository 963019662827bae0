package gateway_test

import (
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const hlsIndex = "/hls/demo/index.m3u8"

// hlsRules sees the playlists of all tests, which differ by their random generations.
var hlsRules hlstest.Checker

// checkPlaylist fails the test if a response is a playlist that breaks a rule of HLS. Every
// helper that may fetch a playlist calls it.
func checkPlaylist(t *testing.T, resp *http.Response, body []byte) {
	t.Helper()
	if err := hlsRules.CheckResponse(resp, body); err != nil {
		t.Error(err)
	}
}

// hlsWithoutFFmpeg leaves the audio as Opus, so that fake media can be packaged.
func hlsWithoutFFmpeg(c *gateway.Config) { c.FFmpeg = "off" }

func hlsVideo() *recordingtest.Sender {
	return &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)}
}

func hlsAudio() *recordingtest.Sender { return &recordingtest.Sender{Clip: recordingtest.FakeAudio()} }

// hlsPublish publishes to ROOM or ROOM/PUBLICATION, and waits until it is live.
func hlsPublish(t *testing.T, n node, room, token string, senders ...*recordingtest.Sender) *gatewaytest.ClipPublisher {
	t.Helper()
	p := gatewaytest.PublishClips(t, n.URL()+"/whip/"+room, gatewaytest.Way{Token: token}, senders...)
	gatewaytest.Eventually(t, room+" is live", func() bool { return n.isLive(strings.Split(room, "/")[0]) })
	return p
}

// hlsGet requires the named problem, or success if problem is "".
func hlsGet(t *testing.T, n node, problem, path string, headers ...string) response {
	t.Helper()
	a := n.do(t, http.MethodGet, path, headers, "")
	if got := problemName(t, a); got != problem {
		t.Fatalf("GET %.100s: got %d %.200s, want %q", path, a.StatusCode, a.Body, problem)
	}
	return a
}

func hlsWantHeaders(t *testing.T, a response, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := a.Header.Get(pairs[i]); got != pairs[i+1] {
			t.Errorf("%s: got %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

// hlsMetric returns the value of one series in the text of /metrics, or 0.
func hlsMetric(text, series string) float64 {
	_, rest, _ := strings.Cut(text, "\n"+series+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(line, 64)
	return value
}

var hlsPlaylistURI = regexp.MustCompile(`[^\n"]+\.m3u8[^\n"]*`)

// hlsRenditions returns the paths of the playlists in a room's multivariant playlist.
// An audio rendition comes first.
func hlsRenditions(room, index string) (paths []string) {
	for _, uri := range hlsPlaylistURI.FindAllString(index, -1) {
		paths = append(paths, "/hls/"+room+"/"+uri)
	}
	return paths
}

// hlsPlaylist is a media playlist. Its URLs are paths from the root.
type hlsPlaylist struct {
	path            string
	init, hint      string
	segments, parts []string // segments has no gaps
	gaps            []string // the parts that have no media
	msn, part       int      // of the next part
}

func hlsParse(playlistPath, text string) hlsPlaylist {
	p, dir := hlsPlaylist{path: playlistPath}, path.Dir(playlistPath)+"/"
	gap := false
	for line := range strings.SplitSeq(text, "\n") {
		tag, value, _ := strings.Cut(line, ":")
		_, uri, _ := strings.Cut(value, `URI="`)
		uri, _, _ = strings.Cut(uri, `"`)
		switch {
		case tag == "#EXT-X-MEDIA-SEQUENCE":
			p.msn, _ = strconv.Atoi(value)
		case tag == "#EXT-X-MAP":
			p.init = dir + uri
		case tag == "#EXT-X-PRELOAD-HINT":
			p.hint = dir + uri
		case tag == "#EXT-X-PART":
			p.parts, p.part = append(p.parts, dir+uri), p.part+1
			if strings.Contains(value, "GAP=YES") {
				p.gaps = append(p.gaps, dir+uri)
			}
		case tag == "#EXT-X-GAP":
			gap = true
		case line != "" && line[0] != '#':
			if !gap {
				p.segments = append(p.segments, dir+line)
			}
			p.msn, p.part, gap = p.msn+1, 0, false
		}
	}
	return p
}

// reload returns the path of a blocking reload.
func (p hlsPlaylist) reload(msn, part int) string {
	separator := "?"
	if strings.Contains(p.path, "?") {
		separator = "&"
	}
	return fmt.Sprintf("%s%s_HLS_msn=%d&_HLS_part=%d", p.path, separator, msn, part)
}

// next returns the path of the reload that waits for the next part.
func (p hlsPlaylist) next() string { return p.reload(p.msn, p.part) }

// hlsOpen returns the last rendition of the room "demo" once it has a segment.
func hlsOpen(t *testing.T, n node, headers ...string) hlsPlaylist {
	t.Helper()
	renditions := hlsRenditions("demo", hlsGet(t, n, "", hlsIndex, headers...).Body)
	last := renditions[len(renditions)-1]
	p := hlsParse(last, hlsGet(t, n, "", last).Body)
	for len(p.segments) == 0 {
		p = hlsParse(last, hlsGet(t, n, "", p.next()).Body)
	}
	return p
}

// hlsStatus returns the status of a HEAD request. It skips the validation against openapi.yaml,
// which is too slow to outrun a rate limit.
func hlsStatus(t *testing.T, n node, path string) int {
	t.Helper()
	response, err := http.Head(n.LocalURL() + path)
	if err != nil {
		t.Error(err)
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}
