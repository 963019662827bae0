package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func fileLimit() (uint64, error) {
	var l unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l) // Go has raised it to the hard limit
	return l.Cur, err
}

// checkClock asks the kernel whether the clock is synchronized. It contacts no time
// server; Visit compares the clock with that of a node.
func checkClock(_ context.Context, n *Node) []Result {
	if !n.Dated {
		return []Result{pass("the time is %s, and no configured feature depends on it", time.Now().UTC().Format(time.RFC3339))}
	}
	var t unix.Timex
	state, err := unix.Adjtimex(&t) // read-only, because no mode is set
	switch {
	case err != nil:
		return []Result{unjudged("check it with timedatectl", "cannot determine whether the clock is synchronized: %v", err)}
	case state == unix.TIME_ERROR || t.Status&unix.STA_UNSYNC != 0:
		return []Result{warning("timedatectl set-ntp true, or apt install chrony", "the time is %s, but the clock is not synchronized: tokens may expire too early or become valid too late",
			time.Now().UTC().Format(time.RFC3339))}
	default:
		return []Result{pass("synchronized to within %d ms", t.Maxerror/1000)}
	}
}

// checkBuffers requests the buffer size of the media socket and reads what the kernel
// granted. Unlike the node, it does not force the size, because doctor may have
// privileges that the service lacks.
func checkBuffers(_ context.Context, n *Node) []Result {
	got := map[string]int{}
	err := withSocket(func(c *net.UDPConn, fd int) error {
		if err := errors.Join(c.SetReadBuffer(n.Buffer), c.SetWriteBuffer(n.Buffer)); err != nil {
			return err
		}
		for name, option := range map[string]int{"rmem_max": unix.SO_RCVBUF, "wmem_max": unix.SO_SNDBUF} {
			size, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, option)
			if err != nil {
				return err
			}
			got[name] = size / 2 // the kernel doubles it for its own use
		}
		return nil
	})
	least := min(got["rmem_max"], got["wmem_max"])
	switch {
	case err != nil:
		return []Result{unjudged("sysctl net.core.rmem_max net.core.wmem_max", "cannot open a test socket: %v", err)}
	case least >= n.Buffer/4, !n.Exposed: // a quarter is enough for a typical burst
		return []Result{pass("the kernel gives the media socket %s", formatSize(uint64(least)))}
	default:
		return []Result{warning(fmt.Sprintf("sysctl -w net.core.rmem_max=%d net.core.wmem_max=%d, and the same in /etc/sysctl.d/sluice.conf", n.Buffer, n.Buffer),
			"without CAP_NET_ADMIN the kernel gives the media socket %s instead of %s: incoming packets are lost during bursts", formatSize(uint64(least)), formatSize(uint64(n.Buffer)))}
	}
}

// checkSegmentation tests UDP segmentation offload (GSO), which egress uses.
func checkSegmentation(context.Context, *Node) []Result {
	const segmentSize, count = 100, 3
	err := withSocket(func(c *net.UDPConn, fd int) error {
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_SEGMENT, segmentSize); err != nil {
			return err
		}
		if _, err := c.WriteTo(make([]byte, segmentSize*count), c.LocalAddr()); err != nil {
			return err
		}
		if err := c.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			return err
		}
		n, err := c.Read(make([]byte, 2*segmentSize*count))
		if err == nil && n != segmentSize {
			err = fmt.Errorf("got a datagram of %d bytes, want %d", n, segmentSize)
		}
		return err
	})
	if err != nil {
		return []Result{warning("use Linux 4.18 or newer (uname -r), and not gVisor (docker run --runtime runc)",
			"the kernel does not support UDP segmentation (UDP_SEGMENT), so the node can serve fewer viewers: %s", shortError(err))}
	}
	return []Result{pass("the kernel supports UDP segmentation")}
}

// withSocket calls f with a loopback UDP socket.
func withSocket(f func(c *net.UDPConn, fd int) error) error {
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // nothing is left to be sent
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	number := 0
	if err := raw.Control(func(fd uintptr) { number = int(fd) }); err != nil {
		return err
	}
	return f(c, number) // c stays open until f returns
}

// setDontFragment disables the fragmentation of a socket's datagrams, by routers and by
// the kernel.
func setDontFragment(c syscall.Conn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	if err := raw.Control(func(fd uintptr) {
		v4 := unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE)
		v6 := unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE)
		if v4 != nil && v6 != nil { // a single-family socket rejects the other family's option
			failed = v4
		}
	}); err != nil {
		return err
	}
	return failed
}
