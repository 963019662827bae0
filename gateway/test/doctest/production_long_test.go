//go:build e2e && long && linux

package doctest

import (
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestManualHTTPS(t *testing.T) {
	p := openPage(t, "docs/https.md")
	p.skip("setcap", "it changes an installed program")
	p.initialize()
	p.createCertificate()
	const doctor = "sluice doctor --token-file admin.txt " + public
	node := p.serveWith("tls-cert")
	p.sh(doctor, `ok +certificate`, `ok +media`)
	node.stop()

	p.startCA()
	node = p.serveWith("acme-domains")
	p.awaitBody(public+"/healthz", "", "")
	node.stop()
	p.serveWith("turn-tls")
	p.awaitBody(public+"/healthz", "", "")
	p.sh(doctor, `ok +udp +203.0.113.7:443`, `ok +tcp +203.0.113.7:443`, `ok +turn +turns:media.example.org:443`, `ok +media`)
}

func TestManualReverseProxy(t *testing.T) {
	p := openPage(t, "docs/reverse-proxy.md")
	p.initialize()
	p.startCA()
	// The page's two addresses, on one machine.
	p.sh("ip address add 10.0.0.11/32 dev lo; ip address add 10.0.0.2/32 dev lo; ip route replace local 10.0.0.11 dev lo src 10.0.0.2 table local")
	p.save("haproxy", "send-proxy-v2", "haproxy.cfg")
	node := p.serveWith("proxy-protocol")
	node.await("certificate not received", testwait.HangGuard) // the proxy is not running yet
	p.spawn("haproxy -f haproxy.cfg")
	p.sh("until curl -sk -o /dev/null " + public + " || [ $? = 35 ]; do sleep 0.1; done")
	node.signal(syscall.SIGHUP)
	p.awaitBody(public+"/healthz", "", "")
	p.run("sluice doctor", `ok +media`, `(?i)accept-post: application/sdp`, `/problems/not-found`)
}

func TestManualCapacity(t *testing.T) {
	p := openPage(t, "docs/production.md", "Socket buffers", "When the node is full")
	p.skip("sysctl", "it changes the host's kernel settings")
	p.sh("ip link add eth0 type veth peer name peer0")
	p.run("tc qdisc")
	p.sh("tc qdisc show dev eth0", "tbf .* rate 95Mbit")
}
