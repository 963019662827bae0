//go:build e2e && linux

package network_test

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// These tests connect a publisher and a viewer through NATs and firewalls.

// TestFar is the child process that runs the clients: see gatewaytest.StartFar.
func TestFar(t *testing.T) { gatewaytest.RunFar(t) }

// portLayout is the layout of a node's addresses and ports.
type portLayout uint8

const (
	manyPorts        portLayout = iota // media on 8189, TURN on 3478, HTTP on 8080
	onePort                            // everything on 443, UDP and TCP, with TLS
	anyAddress                         // manyPorts, on all addresses of the machine
	mapped                             // manyPorts, with media on a private address behind 1:1 NAT
	secondaryAddress                   // anyAddress, advertising an address that the machine does not prefer
)

// topology describes the network between the clients and the node, and the path that
// media must take.
type topology struct {
	name      string
	families  gatewaytest.Families
	routers   []gatewaytest.Router
	behaviour gatewaytest.Behaviour // expected result of probing the lab, which guards against a broken setup
	layout    portLayout
	relay     bool // clients may use only relay candidates
	transport string
	ports     []gatewaytest.Port // node ports, one of which must carry the media
	smoke     bool               // also run in the smoke stage
	browser   bool
}

func topologies() []topology {
	const v4, v6 = gatewaytest.IPv4, gatewaytest.IPv6
	type routers = []gatewaytest.Router
	home := gatewaytest.Router{NAT: gatewaytest.PortRestricted}
	behind := func(n gatewaytest.NAT, f gatewaytest.Firewall) routers { return routers{{NAT: n, Firewall: f}} }
	free := gatewaytest.Behaviour{UDP: true, Translated: true, TCP443: true, TCP8080: true, Long: true}
	full, address, symmetric, untranslated, smallMTU, noUDP := free, free, free, free, free, free
	full.OtherPort, full.OtherAddress = true, true
	address.OtherPort = true
	symmetric.Symmetric = true
	untranslated.Translated = false
	smallMTU.Long, smallMTU.TooBig = false, true
	noUDP.UDP, noUDP.Translated, noUDP.Long = false, false, false
	only443 := noUDP
	only443.TCP8080 = false
	smallMTU6 := smallMTU
	smallMTU6.Translated = false
	udp, tcp, tcp443 := ports("udp", 8189), ports("tcp", 8189), ports("tcp", 443)
	turnTCP := ports("tcp", 3478)
	turnUDP := append(ports("udp", 3478), turnTCP...) // pion uses the first to respond
	return []topology{
		{name: "full cone", families: v4, routers: behind(gatewaytest.FullCone, 0), behaviour: full, transport: "udp", ports: udp},
		{name: "restricted cone", families: v4, routers: behind(gatewaytest.RestrictedCone, 0), behaviour: address, transport: "udp", ports: udp},
		{name: "port-restricted cone", families: v4, routers: routers{home}, behaviour: free, transport: "udp", ports: udp},
		{name: "symmetric", families: v4, routers: behind(gatewaytest.Symmetric, 0), behaviour: symmetric, transport: "udp", ports: udp, browser: true},
		{name: "nested", families: v4, routers: routers{home, {NAT: gatewaytest.Symmetric}}, behaviour: symmetric, transport: "udp", ports: udp},
		{name: "no UDP", families: v4, routers: behind(gatewaytest.PortRestricted, gatewaytest.NoUDP), behaviour: noUDP, transport: "tcp", ports: tcp, browser: true},
		{name: "TCP 443", families: v4, routers: behind(gatewaytest.PortRestricted, gatewaytest.OnlyTCP443), behaviour: only443, layout: onePort, transport: "tcp", ports: tcp443, smoke: true, browser: true},
		{name: "relay", families: v4, routers: routers{home}, behaviour: free, relay: true, transport: "relay", ports: turnUDP, smoke: true, browser: true},
		{name: "relay, no UDP", families: v4, routers: behind(gatewaytest.PortRestricted, gatewaytest.NoUDP), behaviour: noUDP, relay: true, transport: "relay", ports: turnTCP},
		{name: "relay, TCP 443", families: v4, routers: behind(gatewaytest.PortRestricted, gatewaytest.OnlyTCP443), behaviour: only443, layout: onePort, relay: true, transport: "relay", ports: tcp443, browser: true},
		{name: "IPv6", families: v6, routers: routers{{}}, behaviour: untranslated, transport: "udp", ports: udp, smoke: true, browser: true},
		{name: "IPv6, no UDP", families: v6, routers: routers{{Firewall: gatewaytest.NoUDP}}, behaviour: noUDP, transport: "tcp", ports: tcp},
		{name: "dual stack", families: gatewaytest.DualStack, routers: routers{home}, behaviour: free, layout: anyAddress, transport: "udp", ports: udp, browser: true},
		{name: "1:1 NAT of the node", families: v4, routers: routers{home}, behaviour: free, layout: mapped, transport: "udp", ports: udp},
		{name: "another address of the node", families: v4, routers: routers{home}, behaviour: free, layout: secondaryAddress, transport: "udp", ports: udp},
		{name: "short link", families: v4, routers: routers{home, {MTU: 1280}}, behaviour: smallMTU, transport: "udp", ports: udp, browser: true},
		{name: "IPv6, short link", families: v6, routers: routers{{}, {MTU: 1280}}, behaviour: smallMTU6, transport: "udp", ports: udp},
	}
}

func ports(protocol string, number uint16) []gatewaytest.Port {
	return []gatewaytest.Port{{Protocol: protocol, Number: number}}
}

// reachLab is a node running behind a topology.
type reachLab struct {
	topology
	site  *gatewaytest.Site
	node  *gatewaytest.Binary
	roots string   // path of the node's certificate
	pins  []string // its SPKI pin, for browsers
}

func (w topology) build(t *testing.T) *reachLab {
	t.Helper()
	r := &reachLab{topology: w, site: gatewaytest.NewLab(t).Site(w.families, w.routers...)}
	host, family := "203.0.113.2", gatewaytest.IPv4
	if w.families == gatewaytest.IPv6 {
		host, family = "[2001:db8::2]", gatewaytest.IPv6
	}
	if got := r.site.Try(family); got != w.behaviour {
		t.Fatalf("the lab behaves unexpectedly: got %+v, want %+v", got, w.behaviour)
	}
	flags := []string{"--open", "--http", host + ":8080", "--media", host + ":8189"}
	switch w.layout {
	case manyPorts:
	case anyAddress:
		flags = []string{"--open", "--http", ":8080", "--media", ":8189"}
	case secondaryAddress:
		flags = []string{"--open", "--http", ":8080", "--media", ":8189", "--advertise", "203.0.113.3"}
	case mapped:
		const private = "10.0.0.2"
		if out, err := r.site.Server.Command(t.Context(), "ip", "addr", "add", private, "dev", "lo").CombinedOutput(); err != nil {
			t.Fatalf("ip: %v: %s", err, out)
		}
		r.site.NFT(r.site.Server, `table ip mapped {
  chain pre {
    type nat hook prerouting priority dstnat;
    ip daddr 203.0.113.3 dnat to `+private+`
  }
}
`)
		flags = []string{"--open", "--http", host + ":8080", "--media", private + ":8189", "--advertise", "203.0.113.3"}
	case onePort:
		dir := t.TempDir()
		r.roots = filepath.Join(dir, "cert.pem")
		key := filepath.Join(dir, "key.pem")
		fixture.WriteCertificate(t, r.roots, key)
		r.pins = []string{spkiPin(t, r.roots)}
		all := host + ":443"
		flags = []string{"--open", "--http", all, "--media", all, "--turn", all, "--turn-tls", all, "--tls-cert", r.roots, "--tls-key", key}
	}
	r.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: host, Namespace: r.site.Server, Flags: flags})
	return r
}

func certificate(t *testing.T, file string) *x509.Certificate {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// spkiPin returns the SPKI hash with which a browser trusts the certificate.
func spkiPin(t *testing.T, file string) string {
	t.Helper()
	sum := sha256.Sum256(certificate(t, file).RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// transport returns the transport in a session's status.
func (r *reachLab) transport(t *testing.T, url string) string {
	t.Helper()
	client := r.site.Server.Client()
	if r.roots != "" {
		transport, _ := client.Transport.(*http.Transport) // Client always uses an *http.Transport
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AddCert(certificate(t, r.roots))
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/status", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var status struct{ Transport string }
	if err := json.NewDecoder(response.Body).Decode(&status); err != nil {
		t.Fatalf("%s/status: %s: %v", url, response.Status, err)
	}
	return status.Transport
}
