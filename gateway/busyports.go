package gateway

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/errno"
)

// busyPorts lists every setting whose port is in use, if that is why the node has not started.
// Otherwise a second node on a machine would fail once for each. The node's sockets must be closed.
func (c *Config) busyPorts(cause error) error {
	if !errno.Is(cause, syscall.EADDRINUSE) {
		return nil
	}
	host, _, _ := splitAddress(c.HTTP) // Check has parsed both
	mediaHost, mediaPort, _ := net.SplitHostPort(cmp.Or(c.Media, ":"+strconv.Itoa(defaultMediaPort)))
	var busy []string
	for _, p := range c.listenPorts(host, net.JoinHostPort(cmp.Or(mediaHost, host), mediaPort)) {
		isNeeded := !p.Spare && (p.Setting != "media" || p.Network == "udp")
		if isNeeded && c.isBusy(p) {
			busy = append(busy, "--"+p.Setting+" "+p.Address)
		}
	}
	if busy == nil {
		return nil
	}
	return fmt.Errorf("another process has the ports of %s; stop it, or give each of these another port", strings.Join(slices.Compact(busy), ", "))
}

func (c *Config) isBusy(p doctor.Port) bool {
	var socket io.Closer
	var err error
	if p.Network == "tcp" {
		socket, err = c.Env.ListenTCP(p.Address)
	} else {
		host, port, _ := splitAddress(p.Address)
		ip, _ := netip.ParseAddr(host) // the zero value means all addresses
		socket, err = c.Env.ListenUDP("udp", netip.AddrPortFrom(ip, port))
	}
	if err == nil {
		_ = socket.Close() // it was not used
	}
	return errno.Is(err, syscall.EADDRINUSE)
}
