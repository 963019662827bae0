package ffmpeg

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdog(t *testing.T) {
	for events, want := range map[string]bool{ // a write begins, it ends, output arrives
		"[]": true, "[]o": false, "[o]": false, "[o": true, "[]o[]": true, "[o][]": true,
	} {
		for _, continuous := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				var fired atomic.Bool
				c := &Conversion{timeouts: Timeouts{Stall: time.Second, Continuous: continuous}, waiting: true}
				c.watchdog = time.AfterFunc(time.Second, func() { fired.Store(true) })
				for _, e := range events {
					if e == 'o' {
						c.Responded()
					} else {
						c.setWriting(e == '[')
					}
				}
				time.Sleep(time.Minute)
				if want := want || continuous; fired.Load() != want {
					t.Errorf("%s, continuous %v: got a stall %v, want %v", events, continuous, fired.Load(), want)
				}
			})
		}
	}
}
