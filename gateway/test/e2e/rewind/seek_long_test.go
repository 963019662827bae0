//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The keyframes are further apart than the longest segment.
func TestE2ESeekBetweenRareKeyframes(t *testing.T) {
	s := startShow(t, `"public":true,"transcode":"off"`)
	stop := s.encode(fmt.Sprintf(`-re -f lavfi -i color=size=416x64:rate=%d -re -f lavfi -i sine -vf %s
		-c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p -g 9999 -force_key_frames 0,4,54,58,62 -c:a aac`, fps, gatewaytest.BarcodeFilter(0)))
	viewer := s.watch("/play/show")
	for second := 10; second <= 60; second += 10 { // in steps, because each wait is limited
		viewer.Until(fmt.Sprintf(`%s > %d`, lastFrame, second*fps))
	}
	s.end(1, stop)
	stored := s.awaitStored(1, 58*time.Second)
	s.logPlaylistsOnFailure()

	// The first seek of a player loads the playlist, and the others move within it.
	for _, seconds := range [][]time.Duration{{46, 20}, {55, 44}} {
		p := s.openPlayer("null")
		p.Until(`player.spans[0]?.open === false`) // the viewers' list is cached, and a seek keeps away from the end of an open span
		for _, second := range seconds {
			s.seek(p, stored, stored.From.Add(second*time.Second))
		}
		harness.CheckNoPageErrors(t, p.Page)
		p.Close()
	}
}

func TestE2EElementSeeksToTheStartOfAGrowingPlaylist(t *testing.T) {
	s := startShow(t, `"public":true`)
	s.publish(0)
	stored := s.awaitStored(1, 34*time.Second)
	p := s.watch("/play/show?from=" + rfc3339(stored.From.Add(15*time.Second)))
	awaitMotion(p)
	p.Until(`q('#video').buffered.start(0) > 5`)
	checkLoadsOnce(t, "a seek to 0", p, stored.first, func() { p.Run(`void (q('#video').currentTime = 0)`, nil) })
	awaitMotion(p)
}

func TestE2EVideoElementSeeksInAClip(t *testing.T) {
	s := startShow(t, `"public":true`)
	s.publish(0)
	stored := s.awaitStored(1, 10*time.Second)
	p := s.openSite(fmt.Sprintf(`<video crossorigin preload="auto" width="416" src="%s/dvr/show/clip.mp4?from=%s&to=%s"></video>`, s.URL, rfc3339(stored.From), rfc3339(stored.To)))
	p.Until(`q('video').readyState >= 2`)
	for _, second := range []float64{8, 2, 6} {
		p.Run(fmt.Sprintf(`void (q('video').currentTime = %v)`, second), nil)
		p.Until(`!q('video').seeking`)
		if got := p.Number(`q('video').currentTime`); got != second {
			t.Errorf("got the time %v after a seek, want %v", got, second)
		}
	}
}
