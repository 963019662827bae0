package summary

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

const (
	pathOrigins = "/node/analytics/origins"
	pathQuery   = "/node/analytics/query"
	pathImport  = "/node/analytics/import"
)

// Config has the parts of a node that a Service and a Replicator use.
type Config struct {
	Store *rollup.Store
	Node  *node.Node
	RPC   *noderpc.RPC
	Log   *slog.Logger
}

// holdings lists, by node, the origins that it holds.
type holdings map[string][]rollup.Origin

func (c *Config) serveOrigins(context.Context, url.Values) (any, error) { return c.Store.Origins() }

// survey returns the holdings of this node and of those members that respond.
func (c *Config) survey(ctx context.Context, members []cluster.Member) (holdings, error) {
	held, _ := noderpc.GatherFrom[[]rollup.Origin](ctx, c.RPC, members, pathOrigins, nil)
	own, err := c.Store.Origins()
	if err != nil {
		return nil, fmt.Errorf("list the origins of the roll-ups: %w", err)
	}
	held[c.Node.ID] = own
	return held, nil
}

// missing returns the sorted names of the members that are not in h, including dead ones.
func (h holdings) missing(members []cluster.Member) []string {
	names := []string{}
	for _, m := range members {
		if _, ok := h[m.Node]; !ok {
			names = append(names, m.Node)
		}
	}
	slices.Sort(names)
	return names
}

// find returns a node's entry for an origin, or the zero Origin.
func (h holdings) find(node, id string) rollup.Origin {
	if i := slices.IndexFunc(h[node], func(o rollup.Origin) bool { return o.ID == id }); i >= 0 {
		return h[node][i]
	}
	return rollup.Origin{}
}

// assign chooses one holder for each origin: the node that writes it, or else the one with
// the newest copy. It returns the IDs of the origins by node.
func (h holdings) assign() map[string][]string {
	type choice struct {
		node string
		rollup.Origin
	}
	best := make(map[string]choice)
	for _, node := range slices.Sorted(maps.Keys(h)) {
		for _, o := range h[node] {
			if b, ok := best[o.ID]; !ok || !b.Local && (o.Local || o.Version > b.Version) {
				best[o.ID] = choice{node, o}
			}
		}
	}
	assigned := make(map[string][]string)
	for id, b := range best {
		assigned[b.node] = append(assigned[b.node], id)
	}
	return assigned
}
