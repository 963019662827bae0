//go:build e2e && long && linux

package network_test

import "testing"

// soakFrames is a minute of video.
const soakFrames = 1800

func TestE2ESoakLossTowardsServer(t *testing.T) { checkLossTowardsServer(t, soakFrames) }

func TestE2ESoakLossTowardsViewer(t *testing.T) { checkLossTowardsViewer(t, soakFrames) }
