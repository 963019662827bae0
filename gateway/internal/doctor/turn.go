package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"

	"github.com/sluicemedia/sluice/internal/base/advice"
)

// maxServers limits how many ICE servers one server can make doctor contact.
const maxServers = 16

// iceServer is a parsed STUN or TURN URI.
type iceServer struct {
	isTURN     bool
	transport  string
	host, port string
}

func parseServer(uri string) (s iceServer, err error) {
	u, err := stun.ParseURI(uri)
	if err != nil {
		return s, err
	}
	s = iceServer{host: u.Host, port: strconv.Itoa(u.Port), transport: "udp"}
	s.isTURN = u.Scheme == stun.SchemeTypeTURN || u.Scheme == stun.SchemeTypeTURNS
	secure := u.Scheme == stun.SchemeTypeTURNS || u.Scheme == stun.SchemeTypeSTUNS
	switch {
	case secure && u.Proto == stun.ProtoTypeUDP:
		s.transport = "dtls"
	case secure:
		s.transport = "tls"
	case u.Proto == stun.ProtoTypeTCP:
		s.transport = "tcp"
	}
	return s, nil
}

func (s *iceServer) address() string { return net.JoinHostPort(s.host, s.port) }

// bind sends a binding request over UDP and returns the mapped address.
func (s *iceServer) bind(ctx context.Context, timeout time.Duration) (netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m, err := bindingRequest()
	if err != nil {
		return netip.AddrPort{}, err
	}
	at, err := net.ResolveUDPAddr("udp", s.address())
	if err != nil {
		return netip.AddrPort{}, err
	}
	resp, err := exchangeUDP(ctx, at.AddrPort(), m)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return mappedAddr(resp)
}

// dial opens a packet connection for talking to the server over its transport.
func (s *iceServer) dial(ctx context.Context, roots *tls.Config) (net.PacketConn, error) {
	switch s.transport {
	case "udp":
		at, err := net.ResolveUDPAddr("udp", s.address())
		if err != nil {
			return nil, err
		}
		network := "udp6"
		if at.AddrPort().Addr().Unmap().Is4() {
			network = "udp4"
		}
		return net.ListenUDP(network, nil)
	case "tls":
		config := roots.Clone()
		config.ServerName = s.host
		c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", s.address())
		if err != nil {
			return nil, err
		}
		return turn.NewSTUNConn(c), nil
	default:
		c, err := new(net.Dialer).DialContext(ctx, "tcp", s.address())
		if err != nil {
			return nil, err
		}
		return turn.NewSTUNConn(c), nil
	}
}

// errPeer means that the allocation succeeded but the relay does not reach the media
// address.
var errPeer = errors.New("nothing comes back through it")

// serverTester tests STUN and TURN servers.
type serverTester struct {
	tls     *tls.Config
	timeout time.Duration
	// request is sent through the relay to each of peers until one responds. Without
	// peers, only the allocation is tested.
	peers   []netip.AddrPort
	request *stun.Message
}

// relay creates an allocation and sends the request through it.
func (t *serverTester) relay(ctx context.Context, s *iceServer, login Server) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*t.timeout) // this takes up to six exchanges
	defer cancel()
	conn, err := s.dial(ctx, t.tls)
	if err != nil {
		return err
	}
	quiet := logging.NewDefaultLoggerFactory()
	quiet.DefaultLogLevel = logging.LogLevelDisabled
	client, err := turn.NewClient(&turn.ClientConfig{
		TURNServerAddr: s.address(), Username: login.Username, Password: login.Credential, Conn: conn, LoggerFactory: quiet,
	})
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for buf := make([]byte, 65535); ; {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				client.Close() // fails the pending transactions
				return
			}
			_, _ = client.HandleInbound(buf[:n], from) // ignore data that is not STUN
		}
	})
	defer reading.Wait()
	defer func() { _ = conn.Close() }() // stops the reader
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	relay, err := client.Allocate()
	if err != nil {
		if ctx.Err() != nil {
			return errNoResponse
		}
		return err
	}
	defer func() { _ = relay.Close() }() // the allocation expires anyway
	if len(t.peers) == 0 {
		return nil
	}
	err = errPeer
	for _, peer := range t.peers {
		timeoutCtx, stop := context.WithTimeout(ctx, t.timeout/2)
		_, failed := exchange(timeoutCtx, relay, net.UDPAddrFromAddrPort(peer), t.request)
		stop()
		if failed == nil {
			return nil
		}
		err = fmt.Errorf("%w from %s: %s", errPeer, peer, turnErrorText(failed))
	}
	return err
}

// turnErrorText returns the code and reason of a TURN error, or else the error's short
// text.
func turnErrorText(err error) string {
	if refused, ok := errors.AsType[*stun.TurnError](err); ok {
		return fmt.Sprintf("%d %s", refused.ErrorCodeAttr.Code, refused.ErrorCodeAttr.Reason)
	}
	return shortError(err)
}

// checkICEServers tests the configured ICE servers from this machine.
func checkICEServers(ctx context.Context, n *Node) []Result {
	t := serverTester{tls: &tls.Config{MinVersion: tls.VersionTLS12}, timeout: defaultTimeout}
	return t.try(ctx, n.Servers)
}

// try tests all servers concurrently and returns a result for each.
func (t *serverTester) try(ctx context.Context, servers []Server) []Result {
	results := make([]Result, min(len(servers), maxServers))
	var wg sync.WaitGroup
	for i := range results {
		wg.Go(func() {
			began := time.Now()
			results[i] = t.tryOne(ctx, servers[i]).withTarget(servers[i].URI).withDuration(began)
		})
	}
	wg.Wait()
	return results
}

func (t *serverTester) tryOne(ctx context.Context, server Server) Result {
	at, err := parseServer(server.URI)
	if err != nil {
		return fault("write it as turn:HOST:PORT?transport=udp or stun:HOST:PORT", "clients cannot parse this URI: %v", err)
	}
	if at.transport == "dtls" || at.transport != "udp" && !at.isTURN {
		return unjudged("browsers do not use such servers; use turns:HOST:443?transport=tcp to get through firewalls", "%s over %s is not tested", at.kind(), strings.ToUpper(at.transport))
	}
	if !at.isTURN {
		seen, err := at.bind(ctx, t.timeout)
		if err != nil {
			return fault(at.firewallRemedy(), "%s", describeTimeout(err))
		}
		return pass("sees this machine as %s", seen.Addr())
	}
	err = t.relay(ctx, &at, server)
	refused, isRefusal := errors.AsType[*stun.TurnError](err)
	switch {
	case err == nil && len(t.peers) == 0:
		return pass("allocates a relay address")
	case err == nil:
		return pass("relays to the server's media address and back")
	case errors.Is(err, errPeer):
		return fault("allow UDP between the TURN server and the media port, in its peer addresses (coturn: allowed-peer-ip) and in the firewall",
			"it allocates a relay address, but %v", err)
	case isRefusal && (refused.ErrorCodeAttr.Code == stun.CodeUnauthorized || refused.ErrorCodeAttr.Code == stun.CodeBadRequest):
		return fault("give the node and the TURN server the same secret (--ice-servers-file: secret=TEXT; coturn: static-auth-secret), and check their clocks",
			"it refuses the credentials that clients are given: %s", turnErrorText(err))
	case isRefusal:
		return fault("see the TURN server's log", "it refuses an allocation: %s", turnErrorText(err))
	case at.transport == "tls" && errors.As(err, new(*tls.CertificateVerificationError)):
		return fault("give it a certificate for "+at.host+" that browsers trust, with the whole chain", "its certificate is invalid: %v", err)
	case errors.As(err, new(*net.DNSError)):
		return fault("create a DNS record for "+at.host+"; the built-in TURN server uses the name in --node-url or --url", "%s has no address: %s", at.host, shortError(err))
	case isUnreachable(err): // as for an address of the other IP version
		return unjudged("", "no route from this machine: %s", shortError(err))
	default:
		return fault(at.firewallRemedy(), "%s", describeTimeout(err))
	}
}

func (s *iceServer) kind() string {
	if s.isTURN {
		return "TURN"
	}
	return "STUN"
}

// firewallRemedy returns advice for a server that does not respond.
func (s *iceServer) firewallRemedy() string {
	network := "tcp"
	if s.transport == "udp" {
		network = "udp"
	}
	return fmt.Sprintf("check that it is running (%s) and that the firewall of %s allows %s port %s: %s. "+
		"A router or container must publish it under the same number",
		advice.Local.FindListener(network, s.port), s.host, strings.ToUpper(network), s.port, advice.Local.OpenPort(network, s.port))
}
