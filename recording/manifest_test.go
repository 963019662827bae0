package recording

import (
	"testing"
	"time"
)

// TestLongerCopyIsNewer has a recovered recording and its short duplicate, which KeepSize must evict first.
func TestLongerCopyIsNewer(t *testing.T) {
	t.Parallel()
	start := time.Now()
	short := Manifest{ID: "a", Started: Time{start}, Ended: Time{start.Add(5 * time.Second)}}
	long := Manifest{ID: "b", Started: Time{start}, Ended: Time{start.Add(22 * time.Second)}}
	if newestFirst(long, short) >= 0 {
		t.Error("got the short copy first, want the long one")
	}
}
