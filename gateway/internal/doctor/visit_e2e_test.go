//go:build e2e

package doctor_test

import (
	"crypto/x509"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestClosedMediaPort(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.LoopbackRange)
	// 127.0.0.9 has no listener, like a port that is not forwarded.
	t.Run("the only one", func(t *testing.T) {
		t.Parallel()
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.Advertise = []string{"127.0.0.9"} })
		r := visit(t, doctor.Target{URL: n.URL(), Patience: time.Second})
		expect(t, r, "udp", doctor.Fault, "127.0.0.9:", "that 127.0.0.9 is the server's address (--advertise")
		expect(t, r, "udp", doctor.Fault, "127.0.0.9:", "ufw allow ")
		expectOnly(t, r, "udp", "tcp", "turn")
		expectNoLeftovers(t, n)
	})
	t.Run("one of two", func(t *testing.T) {
		t.Parallel()
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.Advertise, c.TURN = []string{"127.0.0.9", "127.0.0.1"}, "off" })
		r := visit(t, doctor.Target{URL: n.URL()})
		expect(t, r, "udp", doctor.Warning, "127.0.0.9:", "ufw allow ")
		expect(t, r, "media", doctor.OK, "round trip", "")
	})
}

func TestBadProxies(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	method := func(name string) func(*http.Request) bool {
		return func(r *http.Request) bool { return r.Method == name }
	}
	header := func(name, value string) func(*http.Response) error {
		return func(r *http.Response) error {
			r.Header.Set(name, value)
			if value == "" {
				r.Header.Del(name)
			}
			return nil
		}
	}
	for _, tc := range []struct {
		name         string
		refuse       func(*http.Request) bool
		change       func(*http.Response) error
		id           string
		verdict      doctor.Verdict
		seen, remedy string
	}{
		{name: "no preflight", refuse: method(http.MethodOptions), id: "cors", verdict: doctor.Warning, seen: "returns 405", remedy: "forward OPTIONS"},
		{name: "CORS of its own", change: header("Access-Control-Allow-Origin", "https://own.example"), id: "cors", verdict: doctor.Warning, seen: "own.example", remedy: "must not add its own"},
		{name: "no DELETE", refuse: method(http.MethodDelete), change: relativeLocation, id: "end", verdict: doctor.Fault, seen: "405", remedy: "forward DELETE and PATCH"},
		{name: "no Location", change: header("Location", ""), id: "location", verdict: doctor.Fault, seen: "no session URL", remedy: "--url https://NAME"},
		{name: "no POST", refuse: method(http.MethodPost), id: "session", verdict: doctor.Fault, seen: "no WHIP endpoint", remedy: "docs/reverse-proxy.md"},
		{name: "a wrong clock", change: header("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat)), id: "clock", verdict: doctor.Fault, seen: "1h0m", remedy: advice.Local.SyncClock()},
		{name: "bad gateway", change: func(r *http.Response) error { r.StatusCode = http.StatusBadGateway; return nil }, id: "session", verdict: doctor.Fault, seen: "does not reach the node", remedy: "start the node"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := visit(t, doctor.Target{URL: startProxy(t, n, tc.refuse, tc.change)})
			expect(t, r, tc.id, tc.verdict, tc.seen, tc.remedy)
		})
	}
}

// TestDroppedUDP checks that a firewall that drops UDP is reported and that media falls
// back to TCP.
func TestDroppedUDP(t *testing.T) {
	if os.Getenv(dropEnv) == "" {
		t.Parallel()
		runIsolated(t, "nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }; add rule inet f i udp dport 8189 drop';",
			dropEnv+"=1", "-test.run=^TestDroppedUDP$")
		return
	}
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.Media = "127.0.0.1:8189" })
	r := visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "udp", doctor.Fault, "127.0.0.1:8189: no response", "ufw allow 8189/udp")
	expect(t, r, "tcp", doctor.OK, "127.0.0.1:8189: responds", "")
	expect(t, r, "media", doctor.OK, "over TCP", "")
	expectOnly(t, r, "udp")
}

// TestOnlyTURNWorks checks that the media check has TURN credentials of its own. Those of
// the probe end with its session.
func TestOnlyTURNWorks(t *testing.T) {
	if os.Getenv(dropEnv) == "" {
		t.Parallel()
		runIsolated(t, "nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }; "+
			"add rule inet f i udp dport 8189 drop; add rule inet f i tcp dport 8189 reject with tcp reset';",
			dropEnv+"=1", "-test.run=^TestOnlyTURNWorks$")
		return
	}
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.Media = "127.0.0.1:8189" })
	r := visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "udp", doctor.Fault, "127.0.0.1:8189: no response", "ufw allow 8189/udp")
	expect(t, r, "media", doctor.OK, "over a relay", "")
}

// TestSessionsUnderAnotherName checks the certificate of the session URL, which clients
// verify although doctor's HTTP client does not.
func TestSessionsUnderAnotherName(t *testing.T) {
	t.Parallel()
	cert, key := newAuthority(t).issue(t, "localhost", func(c *x509.Certificate) { c.IPAddresses = nil })
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.TLSCert, c.TLSKey, c.HTTP = cert, key, testenv.FreeAddress(t)
		c.URL = "https://" + c.HTTP
	})
	address := strings.Replace(n.LocalURL(), "127.0.0.1", "localhost", 1)
	expect(t, visit(t, doctor.Target{URL: address}), "end", doctor.Fault, "the certificate at 127.0.0.1 is for localhost", "--url")
	expect(t, visit(t, doctor.Target{URL: address, Insecure: true}), "end", doctor.OK, "", "")
	expect(t, visit(t, doctor.Target{URL: n.LocalURL()}), "certificate", doctor.Fault, "is for localhost, not for 127.0.0.1", "use a URL with a name")
}

// TestPendingACMECertificate checks a running node whose CA is unreachable.
func TestPendingACMECertificate(t *testing.T) {
	t.Parallel()
	var cfg gateway.Config
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.ACMEDomains, c.ACMEDirectory = []string{"media.example.org"}, "https://"+testenv.FreeAddress(t)+"/directory"
		cfg = *c
	})
	r := visit(t, doctor.Target{URL: n.LocalURL()})
	expect(t, r, "certificate", doctor.Fault, "no certificate for 127.0.0.1", "certificate not received")
	cfg.HTTP = strings.TrimPrefix(n.LocalURL(), "https://")
	expect(t, doctor.Examine(t.Context(), cfg.Examined(t.Context())), "port", doctor.OK, "a node is running here", "")
}

// TestNarrowLink uses a small MTU, so that connectivity checks pass but video packets
// would not.
func TestNarrowLink(t *testing.T) {
	if os.Getenv(narrowEnv) == "" {
		t.Parallel()
		runIsolated(t, "ip link set lo mtu 1100;", narrowEnv+"=1", "-test.run=^TestNarrowLink$")
		return
	}
	n := gatewaytest.Start(t)
	r := visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "mtu", doctor.Fault, "datagrams of 1000 bytes arrive, but none of 1200", "ip link set dev NAME mtu 1280")
	expectOnly(t, r, "mtu")
}
