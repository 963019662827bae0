//go:build e2e && linux

package doctest

import "testing"

// TestManualUpgrading follows the procedures with one version. TestE2EClusterUpgrade in
// package gateway mixes two.
func TestManualUpgrading(t *testing.T) {
	p := openPage(t, "docs/backup.md", "Upgrade")
	key := p.createKeys()
	p.sh(`echo 'auth-token-file: keys.txt' >sluice.yaml; mkdir new; ln -s "$(command -v sluice)" new/sluice`)
	node := p.node(serveConfig)
	p.call(201, "POST", local+"/v1/rooms", key, `{"name":"before"}`)
	p.run("cluster/snapshot", `\bok\b`)

	node.stop()
	node = p.spawn(serveConfig)
	p.run("--version", `(?m)sluice \S+`)
	p.call(200, "GET", local+"/v1/rooms/before", key, "")
	p.run("cluster status", `up +leader`)
	p.run("version_skew", `^0\n$`)
	p.call(201, "POST", local+"/v1/rooms", key, `{"name":"after"}`)

	node.stop()
	p.run("cluster recover", "Restored rooms: 1,")
	p.node(serveConfig)
	p.call(200, "GET", local+"/v1/rooms/before", key, "")
	p.call(404, "GET", local+"/v1/rooms/after", key, "")
}
