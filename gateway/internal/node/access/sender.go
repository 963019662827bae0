package access

import (
	"net/netip"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Sender returns the principal's key for the rate limit of messages. It is empty for an
// anonymous caller on loopback, which has no limit of its own.
func (p Principal) Sender(subnet netip.Addr) string {
	switch {
	case p.Claimed: // a guest must not use up the rate of the identity that it claims, nor gain by claiming many
		return subnet.String() + "\n" + p.Participant().person()
	case p.Identity != "" || subnet.IsLoopback():
		return p.Identity
	default:
		return subnet.String()
	}
}

// CheckSession returns the principal of a running session's current token, if that token
// still has the grant with which the session was opened. id is the session's public ID.
func (a *Authority) CheckSession(id string, l session.Labels, grant auth.Grant) (Principal, error) {
	b, running := a.leases.of(id)
	if !running {
		return Principal{}, session.ErrNotFound
	}
	p := Principal{lineage: b.lineage}
	p.TokenID, p.Identity, p.Name, p.Issued, p.Expires = b.tokenID, b.identity, l.Name, b.issued, b.expires
	p.Grants = p.claims(l.Room, []auth.Grant{grant}).Grants()
	checked, err := a.Check(p)
	if err != nil {
		return Principal{}, err
	}
	return p, a.Authorize(checked, l.Room, grant)
}
