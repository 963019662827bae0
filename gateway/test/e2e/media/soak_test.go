//go:build e2e && long && linux

package media_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// soakFrames is half a minute of video.
const soakFrames = 900

func TestE2ESoakBrowserPublishes(t *testing.T) {
	checkBrowserPublishes(t, "?auto=1&width=640&height=360&fps=30&bitrate=800", 3, soakFrames)
}

func TestE2ESoakOBS(t *testing.T) { checkOBS(t, 3, soakFrames) }

func TestE2ESoakLayersOfBrowser(t *testing.T) { checkLayersOfBrowser(t, 10) }

func TestE2ESoakFirefoxHealthyMinute(t *testing.T) {
	checkFirefoxIsHealthy(t, harness.StartDesktop(t, harness.FirefoxFlags...), 60*15)
}
