//go:build e2e

package simulation

import "testing"

func TestMoreSeeds(t *testing.T) { runSeeds(t, "2-3") }
