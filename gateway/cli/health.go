package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/printable"
)

// healthCmd holds the flags of `sluice health`.
type healthCmd struct {
	Target   string        `arg:"" optional:"" name:"url" help:"Base URL of a node, or of its --admin listener. If omitted, the node on this machine is checked."`
	Ready    bool          `env:"-" help:"Also require that the node accepts new sessions: it has started and is not draining."`
	Timeout  time.Duration `default:"3s" placeholder:"DURATION" env:"-" help:"How long to wait for the response."`
	Insecure bool          `env:"-" help:"Accept any TLS certificate at the URL. That of the local node is never verified."`

	gateway.Config `embed:""`
}

// run probes the node. Every failed probe has the exit status 1, because container
// engines reserve 2.
func (h *healthCmd) run(ctx context.Context, args []string, stdout io.Writer) error {
	// Here --url is the setting of serve, but in other commands it selects the node.
	// Ignoring it would report the health of the wrong node.
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg+"=", "--url=") }) {
		return &statusError{statusNotRun, errors.New("--url does not select the node to check: run sluice health URL, or omit it for the local node")}
	}
	path, want, state := "healthz", "ok", "healthy"
	if h.Ready {
		path, want, state = "readyz", "ready", "ready"
	}
	if err := h.probe(ctx, path, want); err != nil {
		return fmt.Errorf("not %s: %s", state, printable.String(err.Error()))
	}
	_, err := fmt.Fprintln(stdout, state)
	return err
}

// probe requests path from the node, and expects the body want.
func (h *healthCmd) probe(ctx context.Context, path, want string) error {
	base, transport, err := h.endpoint()
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	if !strings.HasSuffix(base.Path, "/"+path) {
		base = base.JoinPath(path) //nolint:gosec // callers pass a constant
	}
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, base.String(), nil)
	if err != nil {
		return err
	}
	res, err := transport.RoundTrip(r) // a redirect may lead to another node
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s did not respond within %v", base.Redacted(), h.Timeout)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", base.Redacted(), err)
	}
	defer func() { _ = res.Body.Close() }() // read-only
	body, err := io.ReadAll(io.LimitReader(res.Body, 64))
	switch got := strings.TrimSpace(string(body)); {
	case err != nil:
		return fmt.Errorf("%s: %w", base.Redacted(), err)
	case res.StatusCode == http.StatusOK && got == want:
		return nil
	case got == "not ready":
		return fmt.Errorf("%s returned %s: the node is starting, draining or stopping", base.Redacted(), res.Status)
	default:
		return fmt.Errorf("%s returned %s, and not the response of a sluice node", base.Redacted(), res.Status)
	}
}

// endpoint returns the base URL to probe and the transport that reaches it. For the local
// node it prefers --admin, which needs no certificate and has no connection limit.
func (h *healthCmd) endpoint() (*url.URL, *http.Transport, error) {
	// The local node's certificate names its public host, and a probe carries no secret.
	config := &tls.Config{InsecureSkipVerify: h.Insecure || h.Target == ""} //nolint:gosec // see above
	transport := &http.Transport{TLSClientConfig: config}
	if h.Target != "" {
		transport.Proxy = http.ProxyFromEnvironment
		base, err := parseBaseURL(h.Target)
		return base, transport, err
	}
	if address, ok := dialAddress(h.Admin); ok {
		return &url.URL{Scheme: "http", Host: address}, transport, nil
	}
	address, ok := dialAddress(h.HTTP)
	if !ok {
		return nil, nil, fmt.Errorf("neither --admin %q nor --http %q has a fixed port: pass the node's URL", h.Admin, h.HTTP)
	}
	base := &url.URL{Scheme: "http", Host: address}
	if h.TLSCert != "" || len(h.ACMEDomains) > 0 {
		base.Scheme = "https"
	}
	if h.ProxyProtocol {
		transport.DialContext = h.dialAsProxy
	}
	return base, transport, nil
}

// dialAsProxy connects to --http, and sends the PROXY protocol header that the node
// requires if this machine is among --trusted-proxies.
func (h *healthCmd) dialAsProxy(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	local, err := netip.ParseAddrPort(conn.LocalAddr().String())
	if err == nil && slices.ContainsFunc(h.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(local.Addr()) }) {
		_, err = io.WriteString(conn, "PROXY UNKNOWN\r\n")
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// dialAddress returns the address at which this machine reaches a listen address. It
// returns false if the listener is off or has no fixed port.
func dialAddress(listen string) (address string, ok bool) {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || port == "0" {
		return "", false
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "127.0.0.1" // a listener on [::] also accepts IPv4
	}
	return net.JoinHostPort(host, port), true
}
