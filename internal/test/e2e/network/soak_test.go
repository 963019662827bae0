//go:build e2e && long && soak && linux

package network_test

import "testing"

// soakFrames is a minute of video.
const soakFrames = 1800

func TestE2ELossTowardsServerSoak(t *testing.T) { checkLossTowardsServer(t, soakFrames) }

func TestE2ELossTowardsViewerSoak(t *testing.T) { checkLossTowardsViewer(t, soakFrames) }
