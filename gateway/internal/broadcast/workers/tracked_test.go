package workers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
)

// silentJob takes frames and never returns one.
type silentJob struct{ encoder.Job }

func (silentJob) Write(int64, bool, []byte) error { return nil }
func (silentJob) Node() string                    { return "worker" }
func (silentJob) Close() error                    { return nil }

func TestNodeOfStalledJobIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			frames   int
			wait     time.Duration
			failures int
		}{{stallFrames, stallTime, 1}, {stallFrames - 1, time.Minute, 0}, {100, stallTime / 2, 0}} {
			p, released := new(Pool), 0
			job := p.track(t.Context(), silentJob{}, delegated, func() { released++ })
			for range tc.frames {
				_ = job.Write(0, false, nil)
			}
			time.Sleep(tc.wait)
			job.Close()
			job.Close()
			if got := p.failures.count("worker"); got != tc.failures || released != 1 || p.stats.running[delegated].Load() != 0 {
				t.Errorf("%+v: got %d failures and %d releases", tc, got, released)
			}
		}
	})
}
