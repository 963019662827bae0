//go:build e2e

package accidents

import "testing"

// Of these seeds, 4 fails if a mismatch with the registry deletes video, and 18 if a backup is
// deleted by its ID alone. Choose them again after a change to what is drawn.
func TestMoreSeeds(t *testing.T) { runSeeds(t, "2-6,8,18") }
