//go:build e2e && long && soak && linux

package cluster_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EClusterUpgradeFromOlderReleases is TestE2EClusterUpgrade for the releases before the last.
func TestE2EClusterUpgradeFromOlderReleases(t *testing.T) {
	for _, release := range []string{harness.FirstRelease, harness.SecondRelease, harness.ThirdRelease} {
		t.Run(release, func(t *testing.T) { testUpgrade(t, release) })
	}
}
