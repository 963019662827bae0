package ingest

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestSmoother(t *testing.T) {
	const step, count = 20 * time.Millisecond, 600
	audio, video := &bridge.Format{}, &bridge.Format{Video: true}
	for bundle, want := range map[int]time.Duration{1: 0, 6: 5 * step, 15: 14 * step} {
		synctest.Test(t, func(t *testing.T) {
			var written atomic.Int32
			began := time.Now()
			s := startSmoother(t.Context(), nil, func(f bridge.Frame) {
				written.Add(1)
				switch delay := time.Since(began) - f.DTS; {
				case f.DTS > time.Second && f.DTS < count/2*step && delay != want:
					t.Errorf("bundles of %d: got a delay of %v at %v, want %v", bundle, delay, f.DTS, want)
				case f.DTS > count/2*step+2*holdWindow && delay != 0:
					t.Errorf("got a delay of %v without audio, want none", delay)
				}
			})
			for n := range count {
				s.write(bridge.Frame{Format: video, DTS: time.Duration(n) * step})
				for i := n + 1 - bundle; n < count/2 && (n+1)%bundle == 0 && i <= n; i++ {
					s.write(bridge.Frame{Format: audio, DTS: time.Duration(i) * step})
				}
				time.Sleep(step)
			}
			s.close()
			if written.Load() != count+count/2 {
				t.Errorf("got %d frames, want %d", written.Load(), count+count/2)
			}
		})
	}
}
