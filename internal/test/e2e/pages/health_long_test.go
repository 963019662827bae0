//go:build e2e && long && linux

package pages_test

import (
	"context"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

func TestE2EHealthCardBlamesAPausingEncoder(t *testing.T) {
	const source = "-nostdin -loglevel error -re -f lavfi -i testsrc2=s=320x180:r=15 -re -f lavfi -i sine=r=48000 " +
		"-c:v libx264 -profile:v baseline -preset ultrafast -tune zerolatency -g 30 -c:a libopus -ac 2 -f whip -authorization owner-key"
	s := harness.StartHLSShow(t, `"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	encoder := gatewaytest.StartProcess(t, "ffmpeg", exec.Command(gatewaytest.Tool(t, "ffmpeg"), append(strings.Fields(source), s.URL+"/whip/show")...), nil)
	p := adminPage{s.Open(s.URL + "/admin?room=show#token=owner-key"), t}
	p.WaitText(".room-health .format", "320×180")
	p.WaitText(".room-health .format", "Keyframes")
	p.WaitText(".room-health .verdict", "Healthy")
	p.SaveScreenshot("health-good")

	ctx, stop := context.WithCancel(t.Context())
	var pausing sync.WaitGroup
	defer pausing.Wait()
	defer stop()
	pausing.Go(func() {
		for retry.Sleep(ctx, 3*time.Second) == nil && encoder.Signal(syscall.SIGSTOP) == nil {
			time.Sleep(1500 * time.Millisecond)
			_ = encoder.Signal(syscall.SIGCONT) // it may have ended
		}
	})
	p.WaitText(".room-health .evidence", "keeps pausing")
	p.WaitText(".room-health .verdict", "Encoder problem")
	p.Until(`q('.room-health .bars')`)
	p.SaveScreenshot("health-encoder")
	p.audit("health")
	harness.CheckNoPageErrors(t, p.Page.Page)
}
