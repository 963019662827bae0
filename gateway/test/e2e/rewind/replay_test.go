//go:build e2e && linux

package rewind_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EReplay(t *testing.T) {
	s := startShow(t, `"public":true`)
	stop := s.publish(0)
	stored := s.awaitStored(1, 3*time.Second)
	s.end(1, stop)

	p := s.watch("/play/show")
	p.WaitText("#replay", "Watch replay")
	first := firstFrameAfter(p, func() { p.Click("#replay") })
	checkFrame(t, "Watch replay", first, stored.first)
	p.Until(fmt.Sprintf(`%s > %d`, lastFrame, first))
	harness.CheckNoPageErrors(t, p.Page)
}
