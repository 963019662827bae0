package gatewaytest

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Behaviour is the measured behaviour of the path from a site's client to its servers.
type Behaviour struct {
	UDP        bool // datagrams arrive
	Translated bool // the source address is translated
	Symmetric  bool // the source port differs for each destination
	// After the client has sent to one address and port: whether datagrams from another
	// port of that address reach it, and whether those from another address do.
	OtherPort, OtherAddress bool

	TCP443, TCP8080 bool

	// Long is whether a datagram of 1400 bytes reaches the client unfragmented. TooBig
	// is whether the server received an ICMP error for it instead.
	Long, TooBig bool
}

// Expected packets arrive at once, but the machine may be busy. The absence of a packet
// is established by a short timeout, or by the arrival of a later packet.
const (
	deliveryTimeout = 5 * time.Second
	dropTimeout     = 300 * time.Millisecond
)

// Try measures the behaviour of the path over one address family, so that tests can
// verify the lab before they rely on it. The server's ports 443 and 8080 must be free.
func (s *Site) Try(family Families) Behaviour {
	s.t.Helper()
	b, err := s.try(family)
	if err != nil {
		s.t.Fatalf("lab: probe the path: %v", err)
	}
	return b
}

func (s *Site) try(family Families) (b Behaviour, err error) {
	home, other := Server4, OtherServer4
	if family == IPv6 {
		home, other = Server6, OtherServer6
	}
	p := &prober{site: s}
	defer func() { err = errors.Join(err, p.close()) }()
	b.TCP443, err = p.tcp(netip.AddrPortFrom(home, 443))
	if err != nil {
		return b, err
	}
	b.TCP8080, err = p.tcp(netip.AddrPortFrom(home, 8080))
	if err != nil {
		return b, err
	}
	main, err := p.listen(s.Server, home)
	if err != nil {
		return b, err
	}
	port, err := p.listen(s.Server, home)
	if err != nil {
		return b, err
	}
	address, err := p.listen(s.Server, other)
	if err != nil {
		return b, err
	}
	if err := p.mappings(&b, family, main, port, address); err != nil || !b.UDP {
		return b, err
	}
	return b, p.filtering(&b, family, main, port, address)
}

// prober holds the sockets of one call of Try.
type prober struct {
	site  *Site
	conns []*net.UDPConn
}

func (p *prober) close() error {
	var errs []error
	for _, c := range p.conns {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

func (p *prober) listen(n *Namespace, at netip.Addr) (conn *net.UDPConn, err error) {
	err = n.Do(func() error {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 0)))
		return err
	})
	if err == nil {
		p.conns = append(p.conns, conn)
	}
	return conn, err
}

// tcp reports whether the client can connect to a port of the server.
func (p *prober) tcp(at netip.AddrPort) (bool, error) {
	var l net.Listener
	err := p.site.Server.Do(func() (err error) {
		l, err = net.Listen("tcp", at.String())
		return err
	})
	if err != nil {
		return false, err
	}
	defer l.Close()
	connected := false
	// A dropped connection attempt takes the whole timeout.
	err = p.site.Client.Do(func() error {
		conn, err := net.DialTimeout("tcp", at.String(), 4*dropTimeout)
		if err != nil {
			return nil //nolint:nilerr // a failed dial is a result, not an error
		}
		connected = true
		return conn.Close()
	})
	return connected, err
}

// mappings measures the NAT mapping by sending from one client port to each server
// socket.
func (p *prober) mappings(b *Behaviour, family Families, servers ...*net.UDPConn) error {
	client, err := p.listen(p.site.Client, p.site.at(family, 0, 0))
	if err != nil {
		return err
	}
	own := client.LocalAddr().(*net.UDPAddr).AddrPort()
	seen := map[netip.AddrPort]bool{}
	for i, c := range servers {
		if _, err := client.WriteToUDPAddrPort([]byte("?"), addressOf(c)); err != nil && !errors.Is(err, unix.EPERM) {
			return err
		}
		wait := deliveryTimeout
		if i == 0 {
			wait = 2 * dropTimeout // UDP may be dropped
		}
		_, from, err := receive(c, wait)
		if err != nil && i == 0 {
			return onlyTimeout(err)
		}
		if err != nil {
			return fmt.Errorf("the server's %v got nothing: %w", c.LocalAddr(), err)
		}
		b.UDP = true
		b.Translated = b.Translated || from.Addr() != own.Addr()
		seen[from] = true
	}
	b.Symmetric = len(seen) == len(servers)
	return nil
}

// filtering measures NAT filtering and the MTU by replying to a client port that has
// sent only to main.
func (p *prober) filtering(b *Behaviour, family Families, main, port, address *net.UDPConn) error {
	client, err := p.listen(p.site.Client, p.site.at(family, 0, 0))
	if err != nil {
		return err
	}
	if _, err := client.WriteToUDPAddrPort([]byte("?"), addressOf(main)); err != nil {
		return err
	}
	_, to, err := receive(main, deliveryTimeout)
	if err != nil {
		return err
	}
	if err := doNotFragment(main); err != nil {
		return err
	}
	long := make([]byte, 1400)
	copy(long, "long")
	for _, send := range []struct {
		from *net.UDPConn
		what []byte
	}{{address, []byte("address")}, {port, []byte("port")}, {main, long}, {main, []byte("last")}} {
		if _, err := send.from.WriteToUDPAddrPort(send.what, to); err != nil {
			return err
		}
	}
	for {
		text, _, err := receive(client, deliveryTimeout)
		switch {
		case err != nil:
			return fmt.Errorf("no answer came: %w", err)
		case text == "address":
			b.OtherAddress = true
		case text == "port":
			b.OtherPort = true
		case text == "last":
			_, err := main.WriteToUDPAddrPort(long, to)
			b.TooBig = errors.Is(err, unix.EMSGSIZE)
			return nil
		default:
			b.Long = true
		}
	}
}

func addressOf(c *net.UDPConn) netip.AddrPort { return c.LocalAddr().(*net.UDPAddr).AddrPort() }

func receive(c *net.UDPConn, wait time.Duration) (string, netip.AddrPort, error) {
	if err := c.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return "", netip.AddrPort{}, err
	}
	b := make([]byte, 2048)
	n, from, err := c.ReadFromUDPAddrPort(b)
	return string(b[:n]), netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), err
}

func onlyTimeout(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}

// doNotFragment sets the don't-fragment bit on a socket's datagrams.
func doNotFragment(c *net.UDPConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		if addressOf(c).Addr().Is4() {
			failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_DO)
		} else {
			failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_DO)
		}
	})
	return errors.Join(err, failed)
}
