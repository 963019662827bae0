package rawio

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestBatchLosesNothing(t *testing.T) {
	for name, test := range map[string]struct {
		wait   time.Duration
		size   int
		closes bool
	}{
		"the time passes":   {20 * time.Millisecond, 1, false},
		"the batch is full": {time.Hour, batchSize, false},
		"the stream ends":   {time.Hour, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			client, server := connect(t)
			Batcher(server)(test.wait)
			go func() {
				_, _ = client.Write(make([]byte, test.size))
				if test.closes {
					_ = client.Close()
				}
			}()
			if _, err := io.ReadFull(Reader(server), make([]byte, 1)); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestBatchDoesNotWakeForFewBytes(t *testing.T) {
	client, server := connect(t)
	batch := Batcher(server)
	batch(time.Hour)
	if _, err := client.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	raw, err := server.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	state := func() (received, readable int) {
		_ = raw.Control(func(fd uintptr) {
			received, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
			readable, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		})
		return received, readable
	}
	testwait.Eventually(t, "the byte has arrived", func() bool { received, _ := state(); return received == 1 })
	if _, readable := state(); readable == 1 {
		t.Error("one byte would wake a reader during a batch")
	}
	batch(0)
	testwait.Eventually(t, "the byte wakes a reader after the batch", func() bool { _, readable := state(); return readable == 1 })
}
