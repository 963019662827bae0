//go:build unix

package systemd

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// store sends a socket to the file descriptor store. Package daemon cannot send descriptors.
func store(notifySocket, name string, socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	sender, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram"})
	if err != nil {
		return err
	}
	message := []byte("FDSTORE=1\nFDPOLL=0\nFDNAME=" + name)
	var sendErr error
	err = raw.Control(func(fd uintptr) {
		_, _, sendErr = sender.WriteMsgUnix(message, unix.UnixRights(int(fd)), &net.UnixAddr{Name: notifySocket, Net: "unixgram"})
	})
	return errors.Join(err, sendErr, sender.Close())
}
