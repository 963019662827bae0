//go:build e2e

package adapt_test

import (
	"fmt"
	"testing"
)

func TestBudgetKeepsTheSpeakerHigh(t *testing.T) {
	forSeeds(t, changeSpeakerOnNarrowLink)
	// With these seeds, the change of speaker causes a step down soon after a step up.
	for _, seed := range []uint64{36, 71} {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { changeSpeakerOnNarrowLink(t, seed) })
	}
}
