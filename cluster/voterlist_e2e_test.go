//go:build e2e

package cluster

import (
	"strings"
	"testing"
)

func TestVotesMoveToListedNodes(t *testing.T) {
	for list, want := range map[string]string{
		"n4 n5 n6":       "n4 n5 n6",
		"n3 n6 n1 n1 n1": "n1 n3 n6",
		"n2 n3 n4 n5 n6": "n2 n3 n4 n5 n6",
		"n6":             "n6",
	} {
		t.Run(list, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				t.Helper()
				if got := strings.Join(votersAfterGrowth(t, list), " "); got != want {
					t.Errorf("got the voters %s, want %s", got, want)
				}
			})
		})
	}
}
