package cluster

import (
	"context"
	"fmt"

	"go.etcd.io/bbolt"
)

// SetState sets the state of a member. It returns ErrConflict and the current member if
// the incarnation does not match or a dead member would be revived.
func (n *Node) SetState(ctx context.Context, req Request, node string, incarnation uint64, s State) (Member, error) {
	res, err := n.write(ctx, setNodeState, req, stateBody{node, incarnation, s})
	if res.Member == nil {
		return Member{}, err
	}
	return *res.Member, err
}

// Claim claims a room for a node and returns the room's owner: that node, or the one
// that already owned it. It returns ErrConflict if the room is unowned and the node is
// not up or has a different incarnation.
func (n *Node) Claim(ctx context.Context, req Request, room, node string, incarnation uint64) (Owner, error) {
	return n.writeOwner(ctx, claimRoom, req, &claimBody{room, node, incarnation})
}

// Move assigns a room to a node. It returns ErrConflict and the current owner if the
// epoch does not match or the node is not up.
func (n *Node) Move(ctx context.Context, req Request, room string, epoch uint64, node string) (Owner, error) {
	return n.writeOwner(ctx, moveRoom, req, moveBody{room, epoch, node})
}

// Release releases the rooms whose epochs still match and returns their names. It
// accepts at most 256 owners per call.
func (n *Node) Release(ctx context.Context, req Request, owners ...Owner) ([]string, error) {
	if len(owners) > maxRelease {
		return nil, fmt.Errorf("%w: more than %d rooms at a time", ErrInvalid, maxRelease)
	}
	var b releaseBody
	for _, o := range owners {
		b.Rooms = append(b.Rooms, heldRoom{o.Room, o.Epoch})
	}
	res, err := n.write(ctx, releaseRooms, req, b)
	return res.Released, err
}

func (n *Node) writeOwner(ctx context.Context, k kind, req Request, body any) (Owner, error) {
	res, err := n.write(ctx, k, req, body)
	if res.Owner == nil {
		return Owner{}, err
	}
	return *res.Owner, err
}

// Owned returns the rooms that this node owns, sorted by name.
func (n *Node) Owned() (list []Owner) {
	self := n.Self()
	n.read(func(tx *bbolt.Tx) {
		for _, o := range all[Owner](tx.Bucket(ownerBucket)) {
			if _, hasMoved := n.newerOwner(o.Room, o.Epoch); !hasMoved && o.Node == self.Node && o.Incarnation == self.Incarnation {
				list = append(list, o)
			}
		}
	})
	return list
}
