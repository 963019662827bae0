package analytics

import (
	"bytes"
	"crypto/sha256"

	"github.com/sluicemedia/sluice/cluster"
)

// ReportNode returns the node that counts an HLS player: one of the members that are up in
// the region, or "" if there is none. Every node of the region chooses the same one, and a
// node that comes or goes takes only its own share of players (rendezvous hashing).
func ReportNode(members []cluster.Member, region, player string) (node string) {
	var highest [sha256.Size]byte
	for _, m := range members {
		if m.State != cluster.Up || m.Region != region {
			continue
		}
		if weight := sha256.Sum256([]byte(m.Node + " " + player)); bytes.Compare(weight[:], highest[:]) > 0 {
			node, highest = m.Node, weight
		}
	}
	return node
}
