package chanlock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitingLetsVirtualTimePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		if first, second := m.TryLock(), m.TryLock(); !first || second {
			t.Fatalf("got %t and %t from TryLock, want true and false", first, second)
		}
		start := time.Now()
		time.AfterFunc(time.Hour, m.Unlock)
		m.Lock()
		if got := time.Since(start); got != time.Hour {
			t.Errorf("Lock took %v, want 1h", got)
		}
	})
}
