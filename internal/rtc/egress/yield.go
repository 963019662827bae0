package egress

import (
	"runtime"
	"time"
)

// maxUnyielding is the longest time for which a shard skips yields. Go preempts a
// goroutine after that time anyway.
const maxUnyielding = 10 * time.Millisecond

// yielder lets other goroutines use a shard's processor between two slices of its work,
// above all the one that reads the media socket.
type yielder struct {
	poller *poller   // if nil, goroutines that wait for the network are not woken
	next   time.Time // yields before this time are skipped
}

// yield returns after the goroutines that are ready have run. A goroutine that computes
// keeps the processor for many slices, so the shard then works for as long as it waited.
func (y *yielder) yield() {
	start := time.Now()
	if start.Before(y.next) {
		return
	}
	y.poller.poll()
	runtime.Gosched() // the poller may have put the shard ahead of the others that it woke
	end := time.Now()
	y.next = end.Add(min(end.Sub(start), maxUnyielding))
}
