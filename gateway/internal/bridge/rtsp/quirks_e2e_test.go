//go:build e2e

package rtsp

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestCombinedQuirks(t *testing.T) {
	for seed := range uint64(testwait.Size(30, 300)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { wantWholeAndInSync(t, camera.Combine(seed)...) })
	}
}
