package access

import (
	"cmp"
	"net/netip"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// HolderName returns the name under which the sources, destinations and mixes that p stores in a
// room are counted, together with its sessions. It is empty for an anonymous caller.
func (p Principal) HolderName(room string) string { return p.Holder(room, netip.Addr{}).Credential }

// Stored returns the principal of a source, destination or mix, given the HolderName of the caller
// that stored it. It has no identity or token: like a stream key, the work belongs to the room,
// so it outlasts the revocation of its creator's token.
func Stored(holderName string) Principal {
	return Principal{stored: true, storedFor: holderName}
}

// storedHolder returns the holder of stored work. Work without a known creator is counted by room.
func storedHolder(name, room string) fairshare.Holder {
	name = cmp.Or(name, "\x00\x00room/"+room) // of no caller; see Principal.Holder
	return fairshare.Holder{Credential: name, Identity: name, Moderator: true}
}
