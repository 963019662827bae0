package egress

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
)

// With one processor, a yield lets a goroutine that waits for a datagram read it. The test
// counts yields, because the runtime also polls by itself, every 10 ms.
func TestYieldRunsSocketReader(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	conn, addr := listen(t, "udp4", "127.0.0.1:0")
	sender, _ := listen(t, "udp4", "127.0.0.1:0")
	var read atomic.Int32
	done := make(chan struct{})
	go func() {
		defer close(done)
		for b := make([]byte, 1); ; read.Add(1) {
			if _, err := conn.Read(b); err != nil {
				return
			}
		}
	}()
	defer func() { _ = conn.Close(); <-done }()

	p := newPoller()
	defer p.close()
	out := newBatch(newSocket(sender), new(counters), pooledArena, pooledMessages)
	const datagrams = 50
	var yields [datagrams]int
	for i := range int32(datagrams) {
		out.put(newEndpoint(out.socket, addr), 'x', 1)
		out.flush()
		for ; read.Load() <= i; yields[i]++ {
			(&yielder{poller: p}).yield()
		}
	}
	// Not the sum: yields go on while the system has descheduled the reader's thread.
	slices.Sort(yields[:])
	if yields[datagrams*3/4] > 4 {
		t.Errorf("got %v yields for the datagrams, want about one each", yields)
	}
	if got := testing.AllocsPerRun(100, p.poll); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}
