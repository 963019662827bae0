package doctor_test

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func visit(t *testing.T, target doctor.Target) *doctor.Report {
	t.Helper()
	r, err := doctor.Visit(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func save(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// expectNoLeftovers asserts that doctor left no session or room behind.
func expectNoLeftovers(t *testing.T, n *gatewaytest.Node) {
	t.Helper()
	if left := n.Sessions().List(); len(left) != 0 {
		t.Errorf("sessions are left: %+v", left)
	}
	for deadline := time.Now().Add(10 * time.Second); len(n.Rooms().List()) != 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("rooms are left: %+v", n.Rooms().List())
		}
	}
}

func TestHealthyNode(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	r := visit(t, doctor.Target{URL: n.URL()})
	expectOnly(t, r)
	expect(t, r, "udp", doctor.OK, n.MediaAddr().String(), "")
	expect(t, r, "mtu", doctor.OK, "1472 bytes", "")
	expect(t, r, "media", doctor.OK, "audio makes the round trip", "")
	expectNoLeftovers(t, n)
}

func TestTokens(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/tokens"
	save(t, path, "any-room1 * publish,subscribe\nstudio-only studio publish,subscribe\nviewer-only * subscribe\n")
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = path })
	expectOnly(t, visit(t, doctor.Target{URL: n.URL(), Token: "any-room1"}))
	r := visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "session", doctor.Unjudged, "requires a token", "SLUICE_TOKEN")
	if !r.Partial {
		t.Error("a report without a session is not partial")
	}
	expect(t, visit(t, doctor.Target{URL: n.URL(), Token: "nonsense1"}), "session", doctor.Fault, "401", "must be valid now")
	expect(t, visit(t, doctor.Target{URL: n.URL(), Token: "studio-only"}), "session", doctor.Fault, "403", "--room NAME")
	r = visit(t, doctor.Target{URL: n.URL(), Token: "studio-only", Room: "studio"})
	expect(t, r, "udp", doctor.OK, "responds", "")
	expect(t, r, "media", doctor.Unjudged, "a generated room", "--room")
	expectOnly(t, r)
	expect(t, visit(t, doctor.Target{URL: n.URL(), Token: "viewer-only"}), "session", doctor.Unjudged, "no stream is live", "while a publisher is live")
	expectNoLeftovers(t, n)
}

func TestLiveRoomIsNotDisturbed(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	pub := gatewaytest.Publish(t, n.URL(), "studio", 25, gatewaytest.Codecs()[2])
	for deadline := time.Now().Add(testwait.HangGuard); !n.Rooms().List()[0].Live; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the publisher's media does not arrive")
		}
	}
	for _, target := range []doctor.Target{{URL: n.URL(), Room: "studio"}, {URL: n.URL() + "/whep/studio"}, {URL: n.URL() + "/whip/studio"}} {
		r := visit(t, target)
		expectOnly(t, r)
		expect(t, r, "udp", doctor.OK, n.MediaAddr().String(), "")
	}
	list := n.Sessions().List()
	if len(list) != 1 || !strings.HasSuffix(pub.Session.Location(), "/s/"+list[0].ID()) {
		t.Errorf("got %+v, want the publisher alone", list)
	}
}

func TestUnreachableServer(t *testing.T) {
	t.Parallel()
	closed := netip.MustParseAddrPort(testenv.FreeAddress(t))
	r := visit(t, doctor.Target{URL: "http://" + closed.String()})
	expect(t, r, "http", doctor.Fault, "connection refused", findListener(net.TCPAddrFromAddrPort(closed)))
	r = visit(t, doctor.Target{URL: "http://unknown.invalid"})
	expect(t, r, "name", doctor.Fault, "unknown.invalid has no address", "dig unknown.invalid")
	plain := gatewaytest.Start(t)
	r = visit(t, doctor.Target{URL: strings.Replace(plain.URL(), "http:", "https:", 1)})
	expect(t, r, "certificate", doctor.Fault, "no TLS", "--tls-cert")
}

func TestServedCertificate(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	cert, key := a.issue(t, "expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) })
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.TLSCert, c.TLSKey = cert, key })
	r := visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "certificate", doctor.Fault, "expired on", "certbot renew")
	expectOnly(t, r, "certificate")
	expect(t, r, "media", doctor.OK, "round trip", "")
	// The token is not sent to an unverified server.
	r = visit(t, doctor.Target{URL: n.URL(), Token: "secret-token"})
	expect(t, r, "token", doctor.Unjudged, "is not sent", "--insecure")
	if len(resultsOf(r, "session")) != 0 || !r.Partial {
		t.Error("a session was tried with the token")
	}
	expect(t, visit(t, doctor.Target{URL: n.URL(), Token: "secret-token", Insecure: true}), "media", doctor.OK, "round trip", "")
}

// startProxy starts a proxy in front of a node that refuses some requests and changes
// responses. It returns the proxy's URL.
func startProxy(t *testing.T, n *gatewaytest.Node, refuse func(*http.Request) bool, change func(*http.Response) error) string {
	t.Helper()
	to, err := url.Parse(n.URL())
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }, ModifyResponse: change, Transport: transport}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuse != nil && refuse(r) {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		s.Close()
		transport.CloseIdleConnections()
	})
	return s.URL
}

// relativeLocation makes session URLs point at the proxy.
func relativeLocation(r *http.Response) error {
	at, err := url.Parse(r.Header.Get("Location"))
	if err == nil && at.Path != "" {
		r.Header.Set("Location", at.Path)
	}
	return err
}

// narrowEnv is set in the child process of TestNarrowLink.
const narrowEnv = "SLUICE_TEST_NARROW"

// dropEnv is set in the child process of TestDroppedUDP.
const dropEnv = "SLUICE_TEST_DROPPED"

func TestInvalidTarget(t *testing.T) {
	for _, text := range []string{"", "media.example", "ftp://media.example", "http://", "http://user@media.example", "http://media.example/#x", "http://[::1"} {
		if _, err := doctor.Visit(t.Context(), doctor.Target{URL: text}); err == nil {
			t.Errorf("%q: no error", text)
		}
	}
	if _, err := doctor.Visit(t.Context(), doctor.Target{URL: "http://127.0.0.1/whip/demo", Room: "other"}); err == nil {
		t.Error("a room beside an endpoint: no error")
	}
}
