//go:build linux

package gatewaytest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

// mesh holds the two networks of a cluster in a lab, each a bridge in the hub
// namespace. The public network uses veth pairs. The private one, between the nodes,
// uses emulated links that can lose and delay packets.
type mesh struct {
	t       testing.TB
	lab     *Lab
	hub     *Namespace // holds both bridges
	outside *Namespace // where publishers and viewers are
	nodes   []meshNode
	moves   int // number of calls of Readdress
}

type meshNode struct {
	number int
	ns     *Namespace
}

const (
	publicNet = "10.7.1"
	// The private network is 10.7.2. Each Readdress moves it to the next one.
	meshNet = 2
	// maxMeshNodes is the number of public addresses below that of the clients.
	maxMeshNodes = 249
)

func newMesh(t testing.TB) *mesh {
	t.Helper()
	m := &mesh{t: t, lab: NewLab(t)}
	m.hub = m.lab.Namespace("hub")
	for _, name := range []string{"world", "mesh"} {
		m.lab.run("-n", m.hub.Name, "link", "add", name, "type", "bridge", "forward_delay", "0")
		m.lab.run("-n", m.hub.Name, "link", "set", name, "up")
	}
	m.outside = m.lab.Namespace("out")
	m.plug(m.outside, "out", publicNet+".250")
	return m
}

// plug connects a namespace to the public bridge.
func (m *mesh) plug(n *Namespace, port, address string) {
	m.t.Helper()
	m.lab.run("-n", n.Name, "link", "add", "world", "type", "veth", "peer", "name", port, "netns", m.hub.Name)
	m.lab.run("-n", m.hub.Name, "link", "set", port, "master", "world", "up")
	m.lab.up(n, "world", netip.MustParsePrefix(address+"/24"))
	m.lab.waitRunning(n, "world")
}

// join creates a node's namespace and connects it to both networks.
func (m *mesh) join(name string, number int) (*Namespace, *Link) {
	m.t.Helper()
	n := m.lab.Namespace(name)
	m.plug(n, name, fmt.Sprintf("%s.%d", publicNet, number))
	link := m.lab.cable(n, "mesh", m.hub, "mesh-"+name, uint64(number), nil, nil)
	m.lab.run("-n", m.hub.Name, "link", "set", "mesh-"+name, "master", "mesh", "up")
	m.lab.up(n, "mesh", m.address(number))
	m.lab.waitRunning(n, "mesh")
	// Neighbours outlast a partition, as they do when it is beyond the first router. Otherwise
	// the link would stay down for up to a second after Heal, until the next ARP request.
	m.lab.run("-n", n.Name, "ntable", "change", "name", "arp_cache", "dev", "mesh", "base_reachable", "3600000")

	dir := filepath.Join("/etc/netns", n.Name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			m.t.Error(err)
		}
		// This fails if another test still uses the directory.
		_ = os.Remove(filepath.Dir(dir))
	})
	m.nodes = append(m.nodes, meshNode{number, n})
	m.writeHosts(n)
	return n, link
}

// address returns a node's current private address.
func (m *mesh) address(number int) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf("10.7.%d.%d/24", meshNet+m.moves, number))
}

// writeHosts writes the hosts file of a namespace. It also lists the nodes that may be added
// later, because Go's resolver caches the file for 5 s. It writes in place, because a running
// process sees only the file that was mounted at its start.
func (m *mesh) writeHosts(n *Namespace) {
	m.t.Helper()
	text := []byte("127.0.0.1 localhost\n")
	for number := 1; number <= maxMeshNodes; number++ {
		text = fmt.Appendf(text, "%s n%d\n", m.address(number).Addr(), number)
	}
	if err := os.WriteFile(filepath.Join("/etc/netns", n.Name, "hosts"), text, 0o644); err != nil {
		m.t.Fatal(err)
	}
}

// Readdress changes the private addresses of all nodes at once. The nodes can learn
// them only by resolving names.
func (c *Cluster) Readdress() {
	c.t.Helper()
	m := c.mesh
	m.moves++
	for _, n := range m.nodes {
		m.lab.run("-n", n.ns.Name, "addr", "flush", "dev", "mesh", "scope", "global")
		m.lab.run("-n", n.ns.Name, "addr", "add", m.address(n.number).String(), "dev", "mesh")
		m.writeHosts(n.ns)
	}
}

// Cut disconnects a node from the private network. Clients can still reach it.
func (n *Member) Cut() { n.Link.Set(Impairment{Down: true}) }

// Heal removes all impairments from the node's private link.
func (n *Member) Heal() { n.Link.Set(Impairment{}) }
