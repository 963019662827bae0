//go:build e2e && long && linux

package cluster_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2ESoakClusterUpgradeFromOlderReleases is TestE2EClusterUpgrade for the releases before the last.
func TestE2ESoakClusterUpgradeFromOlderReleases(t *testing.T) {
	for _, release := range []string{harness.FirstRelease, harness.SecondRelease, harness.ThirdRelease, harness.FourthRelease, harness.FifthRelease} {
		t.Run(release, func(t *testing.T) { testUpgrade(t, release) })
	}
}
