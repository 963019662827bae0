package doctor_test

import (
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func addresses(texts ...string) (list []netip.Addr) {
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

func TestHealthyMachine(t *testing.T) {
	t.Parallel()
	r := doctor.Examine(t.Context(), healthy(t))
	expectOnly(t, r)
	if r.Summary.Checks != len(r.Results) || r.Summary.OK != len(r.Results) || !r.Well() {
		t.Errorf("got %+v", r.Summary)
	}
	for _, c := range doctor.Glance(t.Context(), healthy(t)).Results {
		if c.Verdict != doctor.OK || c.ID == "port" || c.ID == "fsync" {
			t.Errorf("Glance: unexpected result %+v", c)
		}
	}
}

// TestBrokenMachines runs the checks against real faults in a namespace.
func TestBrokenMachines(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, setup  string
		change       func(*doctor.Node)
		id           string
		verdict      doctor.Verdict
		seen, remedy string
	}{
		{"few files", "prlimit --nofile=100:100", nil, "files", doctor.Fault, "100 files", "LimitNOFILE="},
		{"not many files", "prlimit --nofile=1000:1000", nil, "files", doctor.Warning, "1000 files", "LimitNOFILE="},
		{"full disk", "mount -t tmpfs -o size=1m none /mnt;", func(n *doctor.Node) { n.Data = "/mnt/data" }, "disk", doctor.Fault, "/mnt has 1 MiB left", "du -xh /mnt"},
		{"disk that fills", "mount -t tmpfs -o size=500m none /mnt;", func(n *doctor.Node) { n.Data = "/mnt" }, "disk", doctor.Warning, "500 MiB left", "--data"},
		{"read-only disk", "mount -t tmpfs -o ro,size=2g none /mnt;", func(n *doctor.Node) { n.Data = "/mnt" }, "fsync", doctor.Fault, "read-only file system", "--data"},
		{"narrow link", "ip link set lo mtu 1000;", nil, "mtu", doctor.Fault, "lo: packets over 1000 bytes", "ip link set dev lo mtu 1500"},
		{"low port", "setpriv --bounding-set=-net_bind_service", func(n *doctor.Node) { n.Ports[0].Address = "127.0.0.1:443" }, "port", doctor.Fault, "below 1024", "CAP_NET_BIND_SERVICE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			n := healthy(t)
			if tc.change != nil {
				tc.change(&n)
			}
			r := examineIsolated(t, tc.setup, n)
			expect(t, r, tc.id, tc.verdict, tc.seen, tc.remedy)
			expectOnly(t, r, tc.id)
		})
	}
}

func TestPortsInUse(t *testing.T) {
	t.Parallel()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	n := healthy(t)
	n.Ports = []doctor.Port{
		{Setting: "http", Network: "tcp", Address: tcp.Addr().String()},
		{Setting: "media", Network: "udp", Address: udp.LocalAddr().String()},
		{Setting: "admin", Network: "tcp", Address: "192.0.2.1:9090"},
		{Setting: "turn", Network: "tcp", Address: tcp.Addr().String(), Spare: true},
	}
	r := doctor.Examine(t.Context(), n)
	expect(t, r, "port", doctor.Fault, "--http "+tcp.Addr().String()+" (TCP): another process", findListener(tcp.Addr()))
	expect(t, r, "port", doctor.Fault, "--media "+udp.LocalAddr().String()+" (UDP): another process", findListener(udp.LocalAddr()))
	expect(t, r, "port", doctor.Fault, "no such address", "--advertise")
	expect(t, r, "port", doctor.Warning, "runs without it", "--turn")
	expectOnly(t, r, "port")
}

// findListener returns this system's command that shows who listens on an address.
func findListener(address net.Addr) string {
	_, port, _ := net.SplitHostPort(address.String())
	return advice.Local.FindListener(address.Network(), port)
}

func TestExposedWithoutAuthentication(t *testing.T) {
	t.Parallel()
	n := healthy(t)
	n.Exposed, n.Addresses = true, addresses("198.51.100.7")
	r := doctor.Examine(t.Context(), n)
	expect(t, r, "access", doctor.Warning, "no authentication", "--auth-token-file keys.txt")
	expectOnly(t, r, "access")
	n.Asks = true
	expectOnly(t, doctor.Examine(t.Context(), n))
}

func TestRefusedConfiguration(t *testing.T) {
	t.Parallel()
	n := healthy(t)
	n.Refused = []error{errors.New("tls-cert, tls-key: one does not work without the other"), errors.New("nonsense")}
	r := doctor.Examine(t.Context(), n)
	expect(t, r, "config", doctor.Fault, "one does not work without the other", "--tls-cert or --tls-key")
	expect(t, r, "config", doctor.Fault, "nonsense", "sluice help settings")
}

func TestSmallBuffers(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.Linux)
	n := healthy(t)
	n.Buffer = 1 << 30 // more than any kernel grants
	expectOnly(t, doctor.Examine(t.Context(), n))
	n.Exposed, n.Asks, n.Addresses = true, true, addresses("198.51.100.7")
	r := doctor.Examine(t.Context(), n)
	expect(t, r, "buffers", doctor.Warning, "instead of 1024 MiB", "sysctl -w net.core.rmem_max=1073741824")
	expectOnly(t, r, "buffers")
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	seen := newTURN(t, nil)
	for _, tc := range []struct {
		name         string
		change       func(*doctor.Node)
		verdict      doctor.Verdict
		seen, remedy string
	}{
		{"loopback media behind a proxy", func(n *doctor.Node) { n.URL, n.Addresses = "https://127.0.0.1", addresses("127.0.0.1") }, doctor.Fault, "their own loopback", "--media 0.0.0.0:8189"},
		{"a public name", func(n *doctor.Node) { n.URL, n.Addresses = "https://198.51.100.7", addresses("10.0.0.7") }, doctor.Fault, "send media to 10.0.0.7", "--advertise"},
		{"STUN reports another address", func(n *doctor.Node) { n.Servers = []doctor.Server{{URI: "stun:" + seen.udp}} }, doctor.Warning, "sees this machine as 127.0.0.1", "--advertise 127.0.0.1"},
		{"STUN confirms the address", func(n *doctor.Node) {
			n.Servers, n.Addresses = []doctor.Server{{URI: "stun:" + seen.udp}}, addresses("10.0.0.7", "127.0.0.1")
		}, doctor.OK, "advertised to clients", ""},
		{"none", func(n *doctor.Node) { n.Addresses = nil }, doctor.Fault, "no address", "--advertise"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			n := healthy(t)
			n.Exposed, n.Asks, n.Addresses = true, true, addresses("10.0.0.7")
			tc.change(&n)
			expect(t, doctor.Examine(t.Context(), n), "address", tc.verdict, tc.seen, tc.remedy)
		})
	}
}

func TestCertificateFiles(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	other, _ := a.issue(t, "other", func(*x509.Certificate) {})
	for _, tc := range []struct {
		name         string
		change       func(*x509.Certificate)
		verdict      doctor.Verdict
		seen, remedy string
	}{
		{"expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }, doctor.Fault, "the certificate of localhost, 127.0.0.1 expired", "certbot renew"},
		{"early", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }, doctor.Fault, "is not valid before", advice.Local.CheckClock()},
		{"misnamed", func(c *x509.Certificate) { c.DNSNames = []string{"other.example"} }, doctor.Fault, "for other.example, 127.0.0.1, not for localhost", "certbot certonly -d localhost"},
		{"private", func(*x509.Certificate) {}, doctor.Warning, "do not trust it by default", "Let's Encrypt"},
		{"no chain", func(c *x509.Certificate) { c.IssuingCertificateURL = []string{"http://ca.example/ca.crt"} }, doctor.Fault, "without that of its issuer", "fullchain.pem"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			n := healthy(t)
			n.URL = "https://localhost:8443"
			n.Cert, n.Key = a.issue(t, tc.name, tc.change)
			r := doctor.Examine(t.Context(), n)
			expect(t, r, "certificate", tc.verdict, tc.seen, tc.remedy)
			expectOnly(t, r, "certificate")
			n.Cert = other
			expect(t, doctor.Examine(t.Context(), n), "certificate", doctor.Fault, "private key does not match", "--tls-key")
		})
	}
	// A process loads its trusted roots only once.
	trusted := func(change func(*x509.Certificate)) *doctor.Report {
		n := healthy(t)
		n.Cert, n.Key = a.issue(t, "trusted", change)
		return examineIsolated(t, "SSL_CERT_FILE="+a.file, n)
	}
	expectOnly(t, trusted(func(*x509.Certificate) {}))
	expect(t, trusted(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(72 * time.Hour) }), "certificate", doctor.Warning, "expires", "certbot renew")
}

func TestClock(t *testing.T) {
	t.Parallel()
	n := healthy(t)
	n.Dated = true
	// The test machine's clock may or may not be synchronized.
	for _, c := range resultsOf(doctor.Examine(t.Context(), n), "clock") {
		if c.Verdict == doctor.Fault || c.Verdict != doctor.OK && c.Remedy == "" {
			t.Errorf("got %+v", c)
		}
	}
}
