package objectstore

import (
	"errors"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	cfg := DefaultConfig()
	for failures, limit := range map[int]time.Duration{1: time.Second, 2: 2 * time.Second, 9: 256 * time.Second, 10: 5 * time.Minute, 1 << 40: 5 * time.Minute} {
		for range 100 {
			if wait := cfg.backoff(failures, errNoUpload); wait < limit/2 || wait > limit {
				t.Fatalf("after %d failures: %v, want %v to %v", failures, wait, limit/2, limit)
			}
		}
	}
	if wait := cfg.backoff(1, errors.Join(&RefusedError{})); wait < cfg.MaxWait/2 {
		t.Errorf("got a delay of %v after a refusal, want at least half of MaxWait", wait)
	}
}
