package srt

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestQueuesAreMetered(t *testing.T) {
	simulate(t, 1, Config{}, func(s *simulation) {
		var held atomic.Int64
		serve(s, s.listener, func(e bridge.Encoder) {
			must(e.Accept()).Meter(func(change int) { held.Add(int64(change)) })
			<-s.Context().Done()
		})
		w := must(s.dial(plain))
		time.Sleep(time.Second)
		if got, slots := held.Load(), int64(2*queueSize*16); got < slots {
			s.Errorf("got %d bytes for an idle connection, want at least the %d of its empty queues", got, slots)
		}
		const size = 1316
		for range queueSize {
			wantError(s, w.to.write(make([]byte, size)), nil)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		if got := held.Load(); got < queueSize*size {
			s.Errorf("got %d bytes while nothing is read, want at least the %d of the packets", got, queueSize*size)
		}
	})
}
