package cluster

import (
	"context"
	"encoding/json"
	"net/url"
	"strconv"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// On a full disk, the least urgent writes are refused first. These are the bytes of the reserve
// that each kind of write must leave to those below it. See ADR 79.
const (
	keptFromAdditions  = preallocated / 2      // new rooms and items, owners of new rooms, releases
	keptFromSettings   = preallocated / 8 * 3  // changes of rooms and items; the rest is given out in shares
	keptFromOperation  = preallocated / 4      // owners of known rooms, entries, clients that do not moderate
	keptFromModerators = preallocated / 16 * 3 // moderators of single rooms
	keptFromTenants    = preallocated / 16     // the rest is for the operator and the membership
)

// spaceCharge says how a write may use the reserve. The zero value has no limit.
type spaceCharge struct {
	keep   int64            // bytes that it must leave
	writer diskspace.Writer // whose share it uses, if any
}

type spaceChargeKey struct{}

func withCharge(ctx context.Context, c spaceCharge) context.Context {
	return context.WithValue(ctx, spaceChargeKey{}, c)
}

func chargeOf(ctx context.Context) spaceCharge {
	c, _ := ctx.Value(spaceChargeKey{}).(spaceCharge)
	return c
}

// query encodes c for a forwarded write.
func (c spaceCharge) query() string {
	return url.Values{"keep": {strconv.FormatInt(c.keep, 10)}, "writer": {string(c.writer)}}.Encode()
}

// parseCharge decodes a query.
func parseCharge(query url.Values) spaceCharge {
	keep, _ := strconv.ParseInt(query.Get("keep"), 10, 64)
	return spaceCharge{keep, diskspace.Writer(query.Get("writer"))}
}

// chargeFor returns the charge for a command of a writer.
func (n *Node) chargeFor(w diskspace.Writer, k kind, body any) spaceCharge {
	switch k {
	case joinNode, setNodeState, removeNode, resetClock, addKey, removeKey:
		return spaceCharge{} // no tenant can cause these
	default:
	}
	keep, moderates := n.urgencyOf(k, body)
	switch class := w.Class(); {
	case class == diskspace.Operator:
		return spaceCharge{keep: keep}
	case class == diskspace.Tenant:
		return spaceCharge{max(keep, keptFromTenants), w}
	case class == diskspace.Moderator, class == "" && moderates:
		return spaceCharge{max(keep, keptFromModerators), w}
	default:
		return spaceCharge{max(keep, keptFromOperation), w}
	}
}

// urgencyOf returns how many bytes of the reserve must remain after a command, for any writer, and
// whether the command locks a room or revokes tokens.
func (n *Node) urgencyOf(k kind, body any) (keep int64, moderates bool) {
	switch b := body.(type) {
	case Revocation:
		return 0, true
	case roomChangeBody:
		return n.urgencyOf(k, b.roomBody)
	case roomBody:
		switch {
		case k.operation() == deleteRoom:
		case n.isSmallLock(b.Room):
			return 0, true
		case k.operation() == updateRoom, b.Room.Locked: // locking a temporary room creates it
			return keptFromSettings, false
		default:
			return keptFromAdditions, false
		}
	case Item:
		if _, replaces := n.Item(b.Kind, b.Room, b.Name); replaces {
			return keptFromSettings, false
		}
		return keptFromAdditions, false
	case Entry: // a call that exists must be able to end
		if k.operation() == putEntry && b.Revision == 0 && (b.Table == "calls" || b.Table == "invite" || b.Table == linkTable) {
			return keptFromAdditions, false
		}
	case *claimBody:
		if !n.isKnownRoom(b.Room) {
			return keptFromAdditions, false
		}
	case releaseBody: // an idle room that keeps its owner needs no further claim
		return keptFromAdditions, false
	}
	return 0, false
}

// isSmallLock reports whether writing room locks it, and its settings, which are written whole, are small.
func (n *Node) isSmallLock(room Room) bool {
	const maxSmall = 2 << 10 // bytes
	if !room.Locked {
		return false
	}
	current, _ := n.Room(room.Name)
	text, err := json.Marshal(room)
	return !current.Locked && err == nil && len(text) <= maxSmall
}

// isKnownRoom reports whether a room is permanent, or has an owner that may have failed.
func (n *Node) isKnownRoom(name string) (known bool) {
	n.read(func(tx *bbolt.Tx) {
		known = tx.Bucket(roomBucket).Get([]byte(name)) != nil || tx.Bucket(ownerBucket).Get([]byte(name)) != nil
	})
	return known
}
