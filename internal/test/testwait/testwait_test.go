package testwait_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// fatalRecorder records the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestEventually(t *testing.T) {
	for delay, want := range map[time.Duration]string{0: "", 29 * time.Second: "", 31 * time.Second: "timed out after 30s: ready"} {
		synctest.Test(t, func(t *testing.T) {
			r, start, done := &fatalRecorder{TB: t}, time.Now(), make(chan struct{})
			go func() {
				defer close(done)
				testwait.Eventually(r, "ready", func() bool { return time.Since(start) >= delay })
			}()
			<-done
			if r.message != want {
				t.Errorf("true after %v: got failure %q, want %q", delay, r.message, want)
			}
		})
	}
}
