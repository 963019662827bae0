//go:build e2e && long && linux

package doctest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestManualCluster(t *testing.T) {
	p := openPage(t, "docs/cluster.md", "The first three nodes", "Draining")
	p.run("cluster init")
	key, serve := p.value("cat admin.txt"), p.take("sh", "--bootstrap-expect")
	var nodes []*machine
	running := map[*machine]*terminal{}
	for _, name := range []string{"node1", "node2", "node3"} {
		m := p.network.machine(name, hosts[name])
		m.sh("cp " + p.dir + "/{ca.pem,sluice.yaml,keys.txt,admin.txt} .")
		nodes, running[m] = append(nodes, m), m.spawn(serve)
	}
	awaitVoters := func() {
		t.Helper()
		for _, m := range nodes {
			m.awaitReady()
			m.poll(local+"/v1/nodes", key, "three nodes that are up", func(body string) bool { return strings.Count(body, `"state":"up"`) == 3 })
			m.awaitBody(local+"/v1/cluster", key, `"voters":["node1","node2","node3"]`)
		}
	}
	awaitVoters()
	nodes[1].sh(p.take("sh", "cluster status"), `node1 +up`, `node2 +up`, `node3 +up`, `leader`)

	p.sh("cp " + gatewaytest.Root(t) + "/deploy/haproxy.cfg .")
	balancer := p.start("haproxy")
	const public = "http://media.example.org:8080"
	p.awaitBody(public+"/readyz", "", "ready")
	p.publish(public, "demo", key)

	// The balancer avoids a node that is cut off from the others, but not the last ones that it has.
	const cutOff = "nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; add rule ip cut in ip saddr 203.0.113.11-203.0.113.13 drop'"
	nodes[2].sh(cutOff)
	balancer.await(`with_quorum/node3 is DOWN`, blockTimeout)
	for i := range 6 {
		p.call(201, "POST", public+"/v1/rooms", key, fmt.Sprintf(`{"name":"room%d"}`, i))
		p.call(204, "DELETE", fmt.Sprint(public, "/v1/rooms/room", i), key, "")
	}
	nodes[1].sh(cutOff)
	balancer.await(`backend 'with_quorum' has no server available`, blockTimeout)
	p.call(200, "GET", public+"/readyz", "", "")
	for _, m := range nodes[1:] {
		m.sh("nft delete table ip cut")
	}
	awaitVoters()
	balancer.stop()

	nodes[1].sh(p.take("sh", "cluster drain"))
	nodes[0].call(503, "GET", local+"/readyz", "", "")
	nodes[1].sh(p.take("sh", "cluster undrain"))
	awaitVoters()

	// The rolling upgrade and the rollback of docs/backup.md, which need this cluster.
	upgrading := &page{machine: nodes[0], name: "docs/backup.md", blocks: parseMarkdown(readFile(t, "docs/backup.md")).blocksIn("Upgrade")}
	nodes[0].call(201, "POST", local+"/v1/rooms", key, `{"name":"before"}`)
	nodes[0].sh(`mkdir new; ln -s "$(command -v sluice)" new/sluice`)
	upgrading.run("cluster/snapshot")
	rejoined := upgrading.take("sh", "cluster status")
	for _, m := range nodes {
		running[m].stop()
		running[m] = m.spawn(serve)
		m.sh(rejoined)
		awaitVoters()
	}
	upgrading.run("version_skew", `^0\n$`)
	nodes[0].call(201, "POST", local+"/v1/rooms", key, `{"name":"after"}`)

	for _, m := range nodes {
		running[m].stop()
	}
	upgrading.run("cluster recover", "Restored rooms: 1,")
	nodes[0].node(serve)
	for _, m := range nodes[1:] {
		m.sh("mv sluice-data/registry registry.newer")
		m.spawn(serve)
	}
	awaitVoters()
	nodes[2].call(200, "GET", local+"/v1/rooms/before", key, "")
	nodes[2].call(404, "GET", local+"/v1/rooms/after", key, "")
}
