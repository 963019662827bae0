//go:build long && linux

package udp

import (
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"sync/atomic"
	"testing"
)

// On one core, a flood on one socket does not keep another from being read, although
// neither the reader nor the handler enters the scheduler.
func TestFloodDoesNotStarveOtherSockets(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const limit = 200_000 // datagrams; a few seconds
	flooded, self := listen(t, "udp4", "127.0.0.1:0")
	var otherRead atomic.Bool
	other, stop := readFrom(t, "udp4", "127.0.0.1:0", (*Reader).Read, func([]byte, netip.AddrPort, netip.Addr) { otherRead.Store(true) })
	defer func() { _ = stop() }()
	send := func(to netip.AddrPort) {
		if err := flooded.WriteDatagram([]byte("flood"), to, netip.Addr{}); err != nil {
			t.Error(err)
		}
	}
	// Another process starts the flood once the runtime's monitor thread sleeps. A timer
	// in this process would wake it.
	trigger := exec.CommandContext(t.Context(), "bash", "-c", fmt.Sprintf("sleep 1; echo >/dev/udp/127.0.0.1/%d", self.Port()))
	if err := trigger.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = trigger.Wait() }() // a failure shows as a read timeout
	n := 0
	err := NewReader(flooded, 2).Read(func([]byte, netip.AddrPort, netip.Addr) bool {
		n++
		switch n {
		case 1: // keeps every batch full
			send(self)
			send(self)
		case 20:
			send(other.AddrPort())
		}
		send(self)
		return !otherRead.Load() && n < limit
	})
	if err != nil || n == limit {
		t.Errorf("got %v after %d datagrams, want the other socket to be read before %d", err, n, limit)
	}
}
