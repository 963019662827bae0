package link

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// setUserTimeout makes the kernel drop c when sent data is unacknowledged for
// deadPeerTimeout.
func setUserTimeout(c net.Conn) error {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	err = raw.Control(func(fd uintptr) {
		setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeerTimeout.Milliseconds()))
	})
	return errors.Join(err, setErr)
}
