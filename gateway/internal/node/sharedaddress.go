package node

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// addressCheckInterval is longer than a node that this one has replaced keeps its load.
const addressCheckInterval = 10 * time.Second

// WarnOfSharedAddress logs when another node begins to advertise this node's first media address, until
// ctx is done. Further addresses may be alike without harm, as those of Docker's bridges are.
func (n *Node) WarnOfSharedAddress(ctx context.Context, candidates func() []netip.AddrPort, log *slog.Logger) {
	for reported := ""; retry.Sleep(ctx, addressCheckInterval) == nil; {
		present := candidates()
		if len(present) == 0 {
			continue
		}
		other := n.otherNodeAt(present[0])
		if other != "" && other != reported {
			log.Warn("another node advertises the same media address, so clients reach only one of them: give each node its own address or port in --advertise",
				"node", other, "address", present[0])
		}
		reported = other
	}
}

// otherNodeAt returns the name of another node that receives media at an address, or "".
func (n *Node) otherNodeAt(address netip.AddrPort) string {
	for _, m := range n.Registry.Members() {
		if load, _ := n.Registry.Load(m.Node); m.Node != n.ID && slices.Contains(load.Media, address) {
			return m.Node
		}
	}
	return ""
}
