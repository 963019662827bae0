//go:build e2e && long && linux

package doctest

import (
	"strings"
	"testing"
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

	nodes[1].sh(p.take("sh", "cluster drain"))
	nodes[0].call(503, "GET", local+"/readyz", "", "")
	nodes[1].sh(p.take("sh", "cluster undrain"))
	awaitVoters()

	// The rolling upgrade and the rollback of docs/upgrading.md, which need this cluster.
	upgrading := &page{machine: nodes[0], name: "docs/upgrading.md", blocks: parseMarkdown(readFile(t, "docs/upgrading.md")).blocks}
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
