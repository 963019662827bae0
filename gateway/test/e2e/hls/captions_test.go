//go:build e2e && long && linux

package hls_test

import (
	"encoding/json"
	"fmt"
	"math/bits"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// The captioned clip shows "CUE 00" in its first second, "CUE 01" in the next, and so on.
const captionFPS, captionSeconds = 15, 20

// captionUnit returns the SEI unit of a frame, with two bytes of CEA-608 (ATSC A/53 part 4, section 6.2.3).
func captionUnit(frame int) []byte {
	const load, erase, lastRow, show = "\x14\x20", "\x14\x2e", "\x14\x70", "\x14\x2f" // a pop-on caption on CC1
	second := make([]byte, 2*captionFPS)
	copy(second, fmt.Sprintf("%sCUE %02d%s", load+erase+lastRow, frame/captionFPS, show))
	payload := []byte("\xb5\x00\x31GA94\x03\x41\xff\xfc")
	for _, c := range second[2*(frame%captionFPS):][:2] {
		payload = append(payload, c|byte(1-bits.OnesCount8(c)%2)<<7) // odd parity
	}
	payload = append(payload, 0xff)
	return slices.Concat([]byte{byte(h264.NALUTypeSEI), 4, byte(len(payload))}, payload, []byte{0x80})
}

// writeCaptionedClip returns the path of a file with H264, captions and Opus.
func writeCaptionedClip(t *testing.T) string {
	t.Helper()
	plain := recordingtest.FFmpeg(t, strings.Fields(fmt.Sprintf("-v error -f lavfi -i testsrc2=s=480x270:r=%d:d=%d -c:v libx264 "+
		"-preset ultrafast -profile:v baseline -threads 1 -g %d -b:v 400k -f h264 -", captionFPS, captionSeconds, 2*captionFPS))...)
	var stream []byte
	frame := 0
	for unit := range nalu.AnnexB([]byte(plain)) {
		if kind := nalu.H264Type(unit); kind == h264.NALUTypeIDR || kind == h264.NALUTypeNonIDR {
			stream = append(append(stream, nalu.StartCode...), captionUnit(frame)...)
			frame++
		}
		stream = append(append(stream, nalu.StartCode...), unit...)
	}
	dir := t.TempDir()
	raw, clip := harness.WriteFileIn(t, dir, "clip.h264", stream), filepath.Join(dir, "clip.mp4")
	recordingtest.FFmpeg(t, "-v", "error", "-r", fmt.Sprint(captionFPS), "-i", raw, "-f", "lavfi", "-i", fmt.Sprintf("sine=r=48000:d=%d", captionSeconds),
		"-c:v", "copy", "-c:a", "libopus", "-ac", "2", clip)
	return clip
}

// awaitVariant waits until the variant of a height has four segments, so that a player does not start in a gap.
func awaitVariant(t *testing.T, s harness.HLSShow, index string, height int) {
	t.Helper()
	variant := regexp.MustCompile(fmt.Sprintf(`RESOLUTION=\d+x%d,.*\n(.+)`, height))
	testwait.Within(t, 3*time.Minute, "the variant has media", func() bool { // the transcoder has a low priority
		_, text := fixture.Get(t, http.DefaultClient, s.URL+index)
		match := variant.FindStringSubmatch(text)
		return match != nil && len(fixture.HLSParse("", s.Call("GET", strings.TrimSuffix(index, "index.m3u8")+match[1], "")).Segments) >= 4
	})
}

// checkCaptions plays the rendition of a height in hls.js, and waits for four consecutive captions.
// hls.js resets its caption decoder at each part, so it must load whole segments.
func checkCaptions(t *testing.T, s harness.HLSShow, path string, height int) {
	t.Helper()
	awaitVariant(t, s, path, height)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html><video autoplay muted width="240"></video>`)
	}))
	defer site.Close()
	p := harness.Page{Page: s.Browser.Open(site.URL, gatewaytest.PageOptions{})}
	defer p.Close()
	p.Resize(280, 200)
	p.Run(fmt.Sprintf(`import(%q).then(({default: Hls}) => {
		const hls = new Hls({enableWorker: false, autoStartLoad: false, lowLatencyMode: false, liveSyncDurationCount: 1});
		hls.on(Hls.Events.MANIFEST_PARSED, () => {
			hls.startLevel = hls.loadLevel = hls.levels.findIndex((level) => level.height === %d);
			hls.startLoad();
		});
		q('video').textTracks.addEventListener('addtrack', ({track}) => { track.mode = 'showing'; });
		hls.loadSource(%q);
		hls.attachMedia(q('video'));
	})`, s.URL+"/assets/hls.min.js", height, s.URL+path), nil)

	const track = `[...q('video').textTracks].find((track) => track.kind === 'captions' && track.language === 'de')`
	const cues = `[...` + track + `?.cues ?? []].map((cue) => cue.text.trim())`
	defer func() {
		var got []string
		p.Run(cues, &got)
		t.Logf("%s at %dp: got the captions %q", path, height, got)
	}()
	// A busy machine makes the transcoder drop frames, so the captions need not all be whole.
	p.Until(fmt.Sprintf(`q('video').videoHeight === %d && %s.map((text) => Number(/^CUE (\d\d)$/.exec(text)?.[1]))
		.some((first, i, all) => [1, 2, 3].every((n) => all[i + n] === first + n))`, height, cues))
	harness.CheckNoPageErrors(t, p.Page)
}

func TestE2ECaptions(t *testing.T) {
	clip, ffmpegs := writeCaptionedClip(t), gatewaytest.FFmpegs(t)
	for _, c := range []struct{ protocol, token, transcoder, options string }{
		{"rtmp", "/publish-key", ffmpegs[0], "-c:v libx264 -preset veryfast -bf 2 -g 30 -b:v 400k -c:a aac -f flv"}, // B-frames reorder the captions
		{"srt", ":publish-key", ffmpegs[1], "-c:v copy -c:a aac -f mpegts"},
		{"whip", "", ffmpegs[1], "-c copy -authorization publish-key -f whip"},
	} {
		t.Run(c.protocol, func(t *testing.T) {
			s := harness.StartHLSShow(t, `"hls":true,"public":true,"transcode":"auto","captions":"de","dvr":{"viewers":true}`, gatewaytest.BinaryOptions{Flags: []string{
				"--rtmp", ":0", "--srt", ":0", "--record-min-free", "0",
				"--ffmpeg", c.transcoder, "--transcode-ladder", "180:200k", "--transcode-slots", "1",
			}}, gatewaytest.BrowserOptions{})
			var room struct{ URLs map[string]string }
			if err := json.Unmarshal([]byte(s.Call("GET", "/v1/rooms/show", "")), &room); err != nil {
				t.Fatal(err)
			}
			url := room.URLs[c.protocol] + c.token
			args := slices.Concat(strings.Fields("-nostdin -v warning -re -stream_loop -1 -i"), []string{clip}, strings.Fields(c.options), []string{url})
			gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpegs[1], args...), nil)
			checkCaptions(t, s, "/hls/show/index.m3u8", 270)
			checkCaptions(t, s, "/hls/show/index.m3u8", 180)
			checkCaptions(t, s, "/dvr/show/index.m3u8", 270)
		})
	}
}
