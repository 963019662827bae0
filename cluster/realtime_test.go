//go:build long

package cluster

import "testing"

// TestRealTime repeats simulated tests, with their time limits, on real sockets
// and the real clock.
func TestRealTime(t *testing.T) {
	t.Run("ReturnAfterLongOutage", testReturnAfterLongOutage)
	t.Run("LeaderDiskHangs", testLeaderDiskHangs)
	t.Run("LeaderDiskFull", testLeaderDiskFull)
	t.Run("HandOver", testHandOver)
	t.Run("DirectoryIsLocked", testDirectoryIsLocked)
	t.Run("LinearizableUnderFaults", testLinearizableUnderFaults)
	t.Run("WipedVoterHasNoVote", testWipedVoterHasNoVote)
}
