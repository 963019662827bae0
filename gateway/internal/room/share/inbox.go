package share

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/recording"
)

const (
	maxNotices = 20_000
	maxBytes   = 16 << 20
	// identityOverhead estimates the bytes that the index needs for each identity of a notice.
	identityOverhead = 64
	// A room that holds more than one part in roomShare of a limit loses its notices first.
	roomShare = 10
)

// InboxConfig configures an Inbox.
type InboxConfig struct {
	Registry *cluster.Node
	BaseURL  func() string
	// Send delivers a new notice to the streams that an identity has on this node. It must not block.
	Send func(identity string, r Recording)
	Log  *slog.Logger
}

// Inbox indexes the notices of the cluster by identity. It is safe for concurrent use.
type Inbox struct {
	cfg InboxConfig

	mu         sync.Mutex // guards the fields below
	notices    map[string]*indexed
	byIdentity map[string][]*indexed
	total      usage
}

// indexed is a notice in an Inbox. It is immutable.
type indexed struct {
	notice
	id      string
	expires time.Time
	size    int
}

// usage is what some notices count for against the limits.
type usage struct{ count, bytes int }

func (u usage) plus(n *indexed) usage  { return usage{u.count + 1, u.bytes + n.size} }
func (u usage) minus(n *indexed) usage { return usage{u.count - 1, u.bytes - n.size} }

// exceeds reports whether u is more than one in so many parts of a limit.
func (u usage) exceeds(parts int) bool { return u.count > maxNotices/parts || u.bytes > maxBytes/parts }

// NewInbox returns an Inbox with the notices of the registry. The caller passes later changes to Apply.
func NewInbox(cfg InboxConfig) *Inbox {
	x := &Inbox{cfg: cfg, notices: map[string]*indexed{}, byIdentity: map[string][]*indexed{}}
	x.reload()
	return x
}

// Apply receives a registry change. It does not block.
func (x *Inbox) Apply(c cluster.Change) {
	switch {
	case c.Kind == cluster.Reloaded:
		x.reload()
	case c.Kind == cluster.EntryPut && c.Entry.Table == table:
		x.put(*c.Entry)
	case c.Kind == cluster.EntryDeleted && c.Entry.Table == table:
		x.mu.Lock()
		defer x.mu.Unlock()
		x.remove(c.Entry.Key)
	}
}

// reload catches up with a registry whose changes this node has not seen one by one.
func (x *Inbox) reload() {
	stored := map[string]bool{}
	for _, e := range x.cfg.Registry.Entries(table, "", "", 0) {
		stored[e.Key] = true
		x.put(e)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range x.notices {
		if !stored[id] {
			x.remove(id)
		}
	}
}

// put indexes a notice and, if it is new, sends it. A stream that opens meanwhile may get it both
// in its snapshot and as an event.
func (x *Inbox) put(e cluster.Entry) {
	n := &indexed{id: e.Key, expires: e.Expires}
	if err := json.Unmarshal(e.Value, &n.notice); err != nil {
		x.cfg.Log.Error("the notice of a shared recording was skipped", "recording", e.Key, "err", err)
		return
	}
	n.size = len(e.Value) + identityOverhead*len(n.Identities)
	if x.add(n) {
		r := n.view(x.cfg.BaseURL(), n.id)
		for _, identity := range n.Identities {
			x.cfg.Send(identity, r)
		}
	}
}

// add reports whether the notice is new. The notice of a recording never changes.
func (x *Inbox) add(n *indexed) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.notices[n.id] != nil {
		return false
	}
	x.notices[n.id], x.total = n, x.total.plus(n)
	for _, identity := range n.Identities {
		x.byIdentity[identity] = append(x.byIdentity[identity], n)
	}
	return true
}

// remove forgets a notice. The caller must hold x.mu.
func (x *Inbox) remove(id string) {
	n := x.notices[id]
	if n == nil {
		return
	}
	delete(x.notices, id)
	x.total = x.total.minus(n)
	for _, identity := range n.Identities {
		x.byIdentity[identity] = slices.DeleteFunc(x.byIdentity[identity], func(other *indexed) bool { return other == n })
		if len(x.byIdentity[identity]) == 0 {
			delete(x.byIdentity, identity)
		}
	}
}

// List returns up to limit recordings that are shared with an identity and follow a cursor, newest
// first. It leaves out those of the rooms for which isHidden is true.
func (x *Inbox) List(identity, after string, limit int, isHidden func(room string) bool) []Recording {
	x.mu.Lock()
	all := slices.Clone(x.byIdentity[identity])
	x.mu.Unlock()
	slices.SortFunc(all, func(a, b *indexed) int { return cmp.Or(b.Started.Compare(a.Started.Time), cmp.Compare(a.id, b.id)) })
	list, now := []Recording{}, time.Now()
	for _, n := range all {
		if len(list) == limit {
			break
		}
		if r := n.view(x.cfg.BaseURL(), n.id); now.Before(n.expires) && r.Cursor() > after && !isHidden(n.Room) {
			list = append(list, r)
		}
	}
	return list
}

// View describes a recording to a participant, whether or not it has a notice.
func (x *Inbox) View(m *recording.Manifest) Recording {
	n := noticeOf(m)
	return n.view(x.cfg.BaseURL(), m.ID)
}

// surplus returns the IDs of the notices that must go for the rest to be within the limits. Those
// are the oldest, beginning with the rooms that hold more than their share.
func (x *Inbox) surplus() (ids []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.total.exceeds(1) {
		return nil
	}
	var live []*indexed // the registry removes the expired ones by itself
	var total usage
	rooms, now := map[string]usage{}, time.Now()
	for _, n := range x.notices {
		if now.Before(n.expires) {
			live, total, rooms[n.Room] = append(live, n), total.plus(n), rooms[n.Room].plus(n)
		}
	}
	slices.SortFunc(live, func(a, b *indexed) int { return cmp.Or(a.expires.Compare(b.expires), cmp.Compare(a.id, b.id)) })
	for total.exceeds(1) {
		i := max(0, slices.IndexFunc(live, func(n *indexed) bool { return rooms[n.Room].exceeds(roomShare) }))
		n := live[i]
		ids, live = append(ids, n.id), slices.Delete(live, i, i+1)
		total, rooms[n.Room] = total.minus(n), rooms[n.Room].minus(n)
	}
	return ids
}

// Collect is a metrics.Source.
func (x *Inbox) Collect(out metrics.Sink) {
	x.mu.Lock()
	count := x.total.count
	x.mu.Unlock()
	metrics.Gauge(out, "sluice_recordings_notices", "Notices of shared recordings in the registry; all nodes report the same.", count)
}
