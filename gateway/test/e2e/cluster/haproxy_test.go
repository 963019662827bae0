//go:build e2e && linux

package cluster_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pion/turn/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// behindHAProxy trusts the address that startHAProxy connects from.
func behindHAProxy(c *gateway.Config) {
	c.ProxyProtocol, c.TrustedProxies = true, []netip.Prefix{netip.MustParsePrefix("127.0.0.9/32")}
}

// startHAProxy runs a TCP proxy to backend and returns its address.
func startHAProxy(t *testing.T, bindOptions, backend, serverOptions string) string {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	socket, err := ln.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	config := fmt.Sprintf("global\n maxconn 100\nlisten node\n mode tcp\n timeout connect 30s\n timeout client 1m\n timeout server 1m\n"+
		" bind fd@3 %s\n server node %s source 127.0.0.9 %s\n", bindOptions, backend, serverOptions)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(gatewaytest.Tool(t, "haproxy"), "-db", "-f", file)
	cmd.ExtraFiles = []*os.File{socket}
	gatewaytest.StartProcess(t, "haproxy", cmd, nil)
	return ln.Addr().String()
}

// clientAt returns an HTTP client with the given loopback source address.
func clientAt(source string) *http.Client {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	return &http.Client{Timeout: testwait.HangGuard, Transport: &http.Transport{
		DialContext: dialer.DialContext, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}
}

func postFrom(t *testing.T, source, url, body string) int {
	t.Helper()
	resp, err := clientAt(source).Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}

func TestE2EProxyProtocol(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"send-proxy", "send-proxy-v2"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			n := gatewaytest.Start(t, fixture.WithCertificate(t), fixture.WithOneAddress, behindHAProxy)
			proxy := startHAProxy(t, "", n.MediaAddr().String(), version)
			if got := postFrom(t, "127.0.0.2", "http://"+proxy+"/v1/rooms", "{}"); got != http.StatusUpgradeRequired {
				t.Errorf("plain HTTP: got %d, want 426", got)
			}
			if got := postFrom(t, "127.0.0.2", n.LocalURL()+"/v1/rooms", `{"name":"demo","password":"right"}`); got != http.StatusCreated {
				t.Fatalf("without the proxy: got %d, want 201", got)
			}
			join := "https://" + proxy + "/v1/rooms/demo/join"
			gatewaytest.Eventually(t, "one client has used up its password attempts", func() bool {
				return postFrom(t, "127.0.0.2", join, `{"identity":"ann","password":"wrong"}`) == http.StatusTooManyRequests
			})
			if got := postFrom(t, "127.0.0.3", join, `{"identity":"bob","password":"right"}`); got != http.StatusCreated {
				t.Errorf("another client: got %d, want 201", got)
			}
			for _, secure := range []bool{false, true} {
				wantOwnMappedAddress(t, proxy, secure)
			}
		})
	}
}

// wantOwnMappedAddress asks TURN for the client's address over TCP or TLS.
func wantOwnMappedAddress(t *testing.T, server string, secure bool) {
	t.Helper()
	conn, err := net.Dial("tcp", server)
	if err != nil {
		t.Fatal(err)
	}
	if secure {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	defer conn.Close()
	client, err := turn.NewClient(&turn.ClientConfig{STUNServerAddr: server, Conn: turn.NewSTUNConn(conn)})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Listen(); err != nil {
		t.Fatal(err)
	}
	if got, err := client.SendBindingRequest(); err != nil || got.String() != conn.LocalAddr().String() {
		t.Errorf("TLS %t: got the address %v, %v, want %s", secure, got, err, conn.LocalAddr())
	}
}

// bodyRewriter replaces text in response bodies.
type bodyRewriter struct{ from, to string }

func (w bodyRewriter) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := clientAt("127.0.0.1").Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(body), w.from, w.to))), -1
	return resp, err
}

func TestE2EProxyProtocolCarriesMedia(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, behindHAProxy)
	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	proxy := netip.MustParseAddrPort(startHAProxy(t, "", n.MediaAddr().String(), "send-proxy-v2"))
	candidate := func(port uint16) string { return fmt.Sprintf(" %d typ host", port) }
	opts := gatewaytest.Way{Tune: fixture.OverTCP, HTTP: &http.Client{Transport: bodyRewriter{candidate(n.MediaAddr().Port()), candidate(proxy.Port())}}}
	codec := fixture.CodecNamed(t, "VP8")
	gatewaytest.PublishBy(t, n.LocalURL(), "demo", 30, opts, codec)
	select {
	case <-gatewaytest.ViewBy(t, n.LocalURL(), "demo", opts, codec).Frames:
	case <-time.After(testwait.HangGuard):
		t.Error("no frame arrived over ICE-TCP")
	}
}

// TestE2EProxyProtocolTerminatesTLS covers --https-only behind a proxy that holds the certificate.
func TestE2EProxyProtocolTerminatesTLS(t *testing.T) {
	t.Parallel()
	cert := filepath.Join(t.TempDir(), "cert.pem")
	fixture.WriteCertificate(t, cert, cert+".key")
	n := gatewaytest.Start(t, behindHAProxy, func(c *gateway.Config) { c.HTTPSOnly = true })
	backend := strings.TrimPrefix(n.LocalURL(), "http://")
	secure, plain := startHAProxy(t, "ssl crt "+cert, backend, "send-proxy-v2-ssl"), startHAProxy(t, "", backend, "send-proxy-v2-ssl")
	if got := postFrom(t, "127.0.0.2", "https://"+secure+"/v1/rooms", "{}"); got != http.StatusCreated {
		t.Errorf("over TLS: got %d, want 201", got)
	}
	if got := postFrom(t, "127.0.0.2", "http://"+plain+"/v1/rooms", "{}"); got != http.StatusUpgradeRequired {
		t.Errorf("in plain text: got %d, want 426", got)
	}
	if got := fixture.Fetch(t, "POST", "http://"+plain+"/v1/rooms", "X-Forwarded-Proto", "https").StatusCode; got != http.StatusUpgradeRequired {
		t.Errorf("with the client's own X-Forwarded-Proto: got %d, want 426", got)
	}
}
