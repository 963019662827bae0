package udp

import (
	"os"
	"syscall"
	"testing"
)

func TestRefusedBufferIsHalved(t *testing.T) {
	for limit, want := range map[int]int{8 << 20: 8 << 20, 7456540: 4 << 20, 1 << 10: 0} { // the second is that of macOS
		var got int
		err := setLargest(func(bytes int) error {
			if bytes > limit {
				return os.NewSyscallError("setsockopt", syscall.ENOBUFS)
			}
			got = bytes
			return nil
		}, 8<<20)
		if got != want || (err == nil) != (want > 0) {
			t.Errorf("limit %d: got %d and %v, want %d", limit, got, err, want)
		}
	}
}
