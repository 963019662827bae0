package roomlog

import (
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// members holds the newest known incarnation of each node. The zero value is ready for concurrent use.
type members struct {
	mu           sync.Mutex // held while a node's sessions leave, so that its new events wait
	incarnations map[string]uint64
}

// NoteMember removes another node's sessions from the local logs if it is dead, or has started or joined again.
//
// A new incarnation is reported both by the registry and with that node's events, in either order. Only the
// first report counts, so the removal never includes the sessions that the node has announced since.
func (l *Log) NoteMember(id string, incarnation uint64, isDead bool) {
	m := &l.members
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.incarnations[id]
	if id == l.node.ID || incarnation == 0 || incarnation < previous {
		return
	}
	if m.incarnations == nil {
		m.incarnations = make(map[string]uint64)
	}
	m.incarnations[id] = incarnation
	if isDead || previous != 0 && previous != incarnation {
		l.Hub.Leave(func(s string) bool { return node.OfSession(s) == id }, string(diagnosis.CauseNodeLost))
	}
}
