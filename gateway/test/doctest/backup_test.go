//go:build e2e && linux

package doctest

import "testing"

func TestManualBackup(t *testing.T) {
	p := openPage(t, "docs/backup.md", "Back up a node", "Restore a node", "The database alone", "Disk space", "A lost admin key")
	key := p.initialize()
	node := p.node(serveConfig)
	p.call(201, "POST", local+"/v1/rooms", key, `{"name":"kept"}`)
	p.sh(exportToken)
	p.run("sluice storage", "FREE-IN-DVR-DIR")
	p.sh("rm admin.txt")
	p.run("keys.txt > admin.txt")
	p.run("cluster/snapshot")
	p.run("sluice backup", "rooms: 1,", "Video is not in")
	node.stop()
	p.sh("rm -r sluice-data")

	node = p.serve("sluice restore")
	p.call(200, "GET", local+"/v1/rooms/kept", key, "")
	p.call(401, "GET", local+"/v1/rooms", "", "")
	node.stop()

	p.run("cluster recover", "Restored rooms: 1,")
	p.node(serveConfig)
	p.call(200, "GET", local+"/v1/rooms/kept", key, "")
}
