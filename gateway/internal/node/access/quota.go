package access

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Limits of one room token, or of the anonymous viewers at one address.
const (
	maxUnconnected  = 64
	maxPublications = 8 // or half of the room's limit, if that is more
)

// quotaKey identifies the sessions that are counted together. Sessions with the
// zero key are not limited.
type quotaKey struct {
	tokenID string
	address netip.Addr
}

func (p Policy) quotaOf(b bearer, from netip.Addr) quotaKey {
	switch {
	case b.Joined:
		return quotaKey{tokenID: b.tokenID}
	case b.Public && p.AnonymousPerAddress > 0 && !from.IsLoopback():
		return quotaKey{address: from}
	default:
		return quotaKey{}
	}
}

// checkQuota returns an error if the caller, which has the open sessions, may not
// have another. Offers that never connect can fill at most half of a room.
func (p Policy) checkQuota(a *Admission, room cluster.Room, open map[*Admission]struct{}) error {
	var unconnected, unconnectedViewers int
	published, unconnectedNames := map[string]bool{}, map[string]bool{}
	for other := range open {
		waiting := !other.isConnected()
		if waiting {
			unconnected++
		}
		switch name := other.publication.name; {
		case other.publication.room != room.Name:
		case name == "" && waiting:
			unconnectedViewers++
		case name != "" && name != a.publication.name:
			published[name] = true
			if waiting {
				unconnectedNames[name] = true
			}
		}
	}
	halfPublications := (cmp.Or(room.MaxPublications, p.MaxPublications) + 1) / 2
	if halfPublications == 1 {
		halfPublications = 2 // a camera and a screen
	}
	halfViewers := (cmp.Or(room.MaxViewers, p.MaxViewers) + 1) / 2
	publishes := a.publication.name != ""
	for _, q := range []struct {
		applies     bool
		used, limit int
		what        string
	}{
		{a.bearer.Public, len(open), p.AnonymousPerAddress, "anonymous viewers at one address"},
		{true, unconnected, maxUnconnected, "sessions that have not connected yet"},
		{!publishes, unconnectedViewers, halfViewers, "viewers in this room that have not connected yet"},
		{publishes, len(unconnectedNames), halfPublications, "publications that have not connected yet"},
		{publishes, len(published), max(maxPublications, halfPublications), "publications"},
	} {
		if q.applies && q.limit > 0 && q.used >= q.limit {
			return &problem.Error{Type: "too-many-sessions", Detail: fmt.Sprintf("The limit for one client is %d %s. Close a session, or retry after the time in Retry-After.", q.limit, q.what)}
		}
	}
	return nil
}
