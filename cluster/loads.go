package cluster

import (
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
)

// A response with every node's load would make the leader's traffic grow with the square of
// the cluster. The leader therefore numbers the versions of its response, and sends a node
// only the loads that have changed since the version that it has. See ADR 91.
const (
	// urgentCPUChange is the least change of Load.CPU that is published at once.
	urgentCPUChange = 0.05
	// maxMinorChanges limits the other changes in one version. Nodes take turns.
	maxMinorChanges = 3
	// maxLoadHistory is how many versions a node may be behind and still get only the changes.
	maxLoadHistory = 10
)

// loadTable is the current heartbeat response. The leader changes it with publish, and the
// other nodes with apply. It is not safe for concurrent use.
type loadTable struct {
	heartbeatResponse
	history  [][]string // on the leader: the nodes that each version changed, oldest first
	lastTurn string     // the last node whose minor change was published
}

// publish moves the table towards next, which it may keep.
func (t *loadTable) publish(next heartbeatResponse) {
	sameNodes := maps.EqualFunc(t.Loads, next.Loads, func(_, _ Load) bool { return true })
	if t.Version == 0 || !sameNodes || !slices.Equal(t.Voters, next.Voters) || !maps.Equal(t.Regions, next.Regions) {
		// A random start keeps these versions apart from earlier ones, and from another leader's.
		next.Version = 1 + rand.Uint64N(math.MaxInt64) //nolint:gosec // not a secret
		*t = loadTable{heartbeatResponse: next}
		return
	}
	var changed, minor []string
	for node, load := range next.Loads {
		if urgent, differs := compareLoads(t.Loads[node], load); urgent {
			changed = append(changed, node)
		} else if differs {
			minor = append(minor, node)
		}
	}
	slices.Sort(minor)
	first, _ := slices.BinarySearch(minor, t.lastTurn+"\x00")
	for i := range min(len(minor), maxMinorChanges) {
		t.lastTurn = minor[(first+i)%len(minor)]
		changed = append(changed, t.lastTurn)
	}
	for _, node := range changed {
		t.Loads[node] = next.Loads[node]
	}
	t.Version++
	t.history = append(t.history[max(0, len(t.history)+1-maxLoadHistory):], changed)
}

// compareLoads reports whether two loads differ enough to affect where work goes, and
// whether they differ at all.
func compareLoads(a, b Load) (urgent, differs bool) {
	urgent = a.Full != b.Full || math.Abs(a.CPU-b.CPU) >= urgentCPUChange ||
		(a.TranscodeCores > 0) != (b.TranscodeCores > 0) || !slices.Equal(a.Media, b.Media)
	return urgent, !reflect.DeepEqual(a, b)
}

// since returns the response for a node that has the given version.
func (t *loadTable) since(version uint64) heartbeatResponse {
	behind := t.Version - version // huge if version is the larger
	if version == 0 || behind > uint64(len(t.history)) {
		whole := t.heartbeatResponse
		whole.Loads = maps.Clone(t.Loads)
		return whole
	}
	res := heartbeatResponse{Version: t.Version, Partial: true, Loads: map[string]Load{}}
	for _, changed := range t.history[len(t.history)-int(behind):] {
		for _, node := range changed {
			res.Loads[node] = t.Loads[node]
		}
	}
	return res
}

// apply takes the leader's response to a heartbeat that carried t.Version, or an earlier
// version if heartbeats overlap. It ignores changes that do not lead on from t.Version.
func (t *loadTable) apply(res heartbeatResponse) {
	ahead := res.Version - t.Version // huge if t.Version is the larger
	if res.Partial && ahead > maxLoadHistory {
		return
	}
	if res.Partial && t.Loads != nil {
		maps.Copy(t.Loads, res.Loads)
		res.Loads = t.Loads
	}
	if res.Partial {
		res.Voters, res.Regions, res.Partial = t.Voters, t.Regions, false
	}
	*t = loadTable{heartbeatResponse: res}
}
