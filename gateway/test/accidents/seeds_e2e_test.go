//go:build e2e

package accidents

import "testing"

// Of these seeds, 3 fails if a mismatch with the registry deletes video or a late mount is not noticed, 5 if
// a lower limit evicts at the start, 18 if a backup is deleted by its ID alone, and 3235 if a record makes a
// wrong clock plausible. Choose them again after a change to what is drawn.
func TestMoreSeeds(t *testing.T) { runSeeds(t, "2-6,8,18,3235") }
