//go:build e2e && long && linux

package rewind_test

import (
	"bytes"
	"fmt"
	"math/bits"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// captionSEI returns an H264 unit with a whole pop-on caption of CEA-608 (ATSC A/53 part 4, section 6.2.3).
// The text has an even length.
func captionSEI(text string) []byte {
	codes := []byte("\x14\x20\x14\x2e\x14\x70" + text + "\x14\x2f") // load, clear, last row; show
	var pairs []byte
	for i, code := range codes {
		if i%2 == 0 {
			pairs = append(pairs, 0xfc)
		}
		if bits.OnesCount8(code)%2 == 0 {
			code |= 0x80 // odd parity
		}
		pairs = append(pairs, code)
	}
	payload := fmt.Appendf(nil, "\xb5\x00\x31GA94\x03%c\xff%s\xff", 0x40|len(codes)/2, pairs)
	return fmt.Appendf(nil, "\x00\x00\x01\x06\x04%c%s\x80", len(payload), payload)
}

// publishCaptions sends three minutes of video, whose caption counts the seconds.
func (s show) publishCaptions() {
	s.t.Helper()
	keyframe := []byte("\x00\x00\x01\x65")
	plain := recordingtest.FFmpeg(s.t, strings.Fields(fmt.Sprintf("-v error -f lavfi -i color=teal:s=416x234:r=%d:d=180 -c:v libx264 -preset ultrafast -threads 1 -g %[1]d -f h264 -", fps))...)
	seconds := bytes.Split([]byte(plain), keyframe)
	for i := range len(seconds) - 1 {
		seconds[i] = append(seconds[i], captionSEI(fmt.Sprintf("SECOND %03d", i))...)
	}
	file := harness.WriteFileIn(s.t, s.t.TempDir(), "captions.h264", bytes.Join(seconds, keyframe))
	s.encode(fmt.Sprintf("-re -r %d -i %s -c:v copy", fps, file))
}

func TestE2ECaptionsButton(t *testing.T) {
	const second = `Number(/SECOND (\d+)/.exec([...q('#video').textTracks].find((track) => track.mode === 'showing')?.activeCues?.[0]?.text)?.[1])`
	s := startShow(t, `"public":true,"captions":"en"`)
	s.publishCaptions()
	s.awaitStored(1, 24*time.Second)
	p := s.watch("/play/show")
	p.Until(playsLive)
	p.Click("#captions")
	p.Until(harness.PlaysHLS + ` && q('#captions').ariaPressed === 'true' && ` + second + ` > 15`)
	p.SaveScreenshot("rewind-captions")
	p.CheckPhoneWidth(t)

	p.Drag("#seek", 0.1, 0)
	p.Until(second + ` < 15`)
	p.Click("#go-live")
	p.Until(harness.PlaysHLS + ` && q('#state').textContent === 'Live' && ` + second + ` > 20`)

	p.Type("t")
	p.Until(playsLive + ` && q('#captions').ariaPressed === 'false' && Number.isNaN(` + second + `)`)
	harness.CheckNoPageErrors(t, p.Page)
}
