package cluster

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/cluster/link"
)

// upgradeAdvice tells an operator what to do about a node that is too old for its cluster.
const upgradeAdvice = "upgrade it; from a release before 0.6.0, stop all nodes first"

// outdated returns the names of the members that do not know a command version.
// It skips the former names of a renamed node.
func outdated(members []Member, version int) (names []string) {
	for _, m := range members {
		renamed := func(other Member) bool { return other.Voter == m.Voter && other.Incarnation > m.Incarnation }
		if m.Version < version && !slices.ContainsFunc(members, renamed) {
			names = append(names, m.Node)
		}
	}
	return names
}

// minVersion returns the command version that a node needs to hold this state.
func minVersion(tx *bbolt.Tx) int { return versionOfSchema(getUint(tx, schemaKey)) }

// isGated reports whether c must wait until every member knows it.
func (c *command) isGated() bool { return c.kind <= lastKind && c.needs() >= tableVersion }

// runGated runs a command unless a member does not know it. The first command of
// each version from 2 on raises the schema, which permanently excludes older nodes.
// The leader checks the members too, but an old node may join in between.
func (t *txn) runGated(c command) result {
	needs := c.needs()
	if !c.isGated() || minVersion(t.tx) >= needs {
		return t.run(c)
	}
	if old := outdated(all[Member](t.tx.Bucket(nodeBucket)), needs); len(old) > 0 {
		return result{Code: upgrade, Outdated: old}
	}
	t.recordErr(putUint(t.tx, schemaKey, schemaOf(needs)))
	t.listsChanged = true
	return t.run(c)
}

// checkVersion returns a refusal if a member does not know the command, so that
// the leader can keep it out of the log.
func (n *Node) checkVersion(data []byte) result {
	c, err := decodeCommand(data)
	if err != nil || c.kind > lastKind {
		return refused(unknownCommand)
	}
	if old := outdated(*n.machine.members.Load(), c.needs()); c.isGated() && len(old) > 0 {
		return result{Code: upgrade, Outdated: old}
	}
	return result{}
}

// gatedVersion returns the command version that a log entry needs, or 0 if it is not gated.
func gatedVersion(l *raft.Log) int {
	if c, err := decodeCommand(l.Data); err == nil && l.Type == raft.LogCommand && c.isGated() {
		return c.needs()
	}
	return 0
}

// noteVersion is called at the start and then only in write transactions, never concurrently.
func (s *logStore) noteVersion(l *raft.Log) {
	s.needs.Store(max(s.needs.Load(), int64(gatedVersion(l))))
}

// minPeerVersion returns the command version that a peer needs to exchange data
// with this node. It rises before the first new command is replicated.
func (n *Node) minPeerVersion() int {
	return int(max(oldestPeerVersion, n.store.needs.Load(), n.machine.needs.Load()))
}

// versionHeader carries the sender's command version.
const versionHeader = "Sluice-Node-Version"

// versionTransport adds versionHeader to requests.
type versionTransport struct {
	next    http.RoundTripper
	version int
}

func (t versionTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(versionHeader, strconv.Itoa(t.version))
	return t.next.RoundTrip(r)
}

func (n *Node) isFromOldPeer(r *http.Request) bool {
	version, _ := strconv.Atoi(r.Header.Get(versionHeader)) // 0 if absent
	return version < n.minPeerVersion()
}

// refuseOldPeers refuses every request of a node that is too old for the registry.
func (n *Node) refuseOldPeers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !n.isFromOldPeer(r), r.URL.Path == registryPath+"history": // a peer compares before it writes
			next.ServeHTTP(w, r)
		case r.URL.Path == registryPath+"write":
			// The peer reports a refused command, but would retry an HTTP error forever.
			n.log.Warn("refused a node that is too old for this cluster", "node", link.From(r), "do", upgradeAdvice)
			n.reply(w, commitResult{Result: result{Code: upgrade, Outdated: []string{link.From(r)}}}, nil)
		default:
			http.Error(w, "the forwarding node is too old for this cluster: "+upgradeAdvice, http.StatusServiceUnavailable)
		}
	})
}
