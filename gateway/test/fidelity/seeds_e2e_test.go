//go:build e2e

package fidelity

import "testing"

func TestMoreSeeds(t *testing.T) {
	runSeeds(t, "2,7,11,18,21,31,362,414,487,2227,2230,3059,4398,4482,5021,5245,6048,6773,7163,7567,7639,8426,8605,8665,9021,9224,9391,22393,808992638")
}
