// Package gate decides whether an authorized caller may open a session on this node now,
// whatever its protocol.
package gate

import (
	"cmp"
	"context"
	"errors"
	"net/netip"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/load"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/node/access"
	"github.com/sluicemedia/sluice/internal/room"
	"github.com/sluicemedia/sluice/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/room/uplink"
	"github.com/sluicemedia/sluice/session"
	"github.com/sluicemedia/sluice/sfu"
)

// Estimates of the heap and stacks of a session without its tracks, in bytes.
const viewerSize, publisherSize = 32 << 10, 128 << 10

// Gate applies a room's lock, a caller's limits, and the node's load, link and memory.
type Gate struct {
	Access       *access.Authority
	Admission    *placement.Admission
	Participants *room.Participants
	Link         *uplink.Link
	Rooms        *sfu.Rooms
	Memory       *memory.Ledger
}

// CheckLock returns an error if the room's lock keeps the caller out.
func (g *Gate) CheckLock(ctx context.Context, caller access.Principal, room string) error {
	var ownerErr error
	elsewhere := func() (present bool) {
		present, ownerErr = g.Participants.Present(ctx, caller.Participant(), room)
		return present
	}
	if err := g.Access.CheckLock(caller, room, elsewhere); err != nil {
		return cmp.Or(ownerErr, err)
	}
	return nil
}

// Admit reserves the caller's quota and the node's capacity while open creates a session with the labels.
func (g *Gate) Admit(ctx context.Context, caller access.Principal, target access.Target, subnet netip.Addr, open func(session.Labels) error) error {
	return g.AdmitPlayback(ctx, caller, target, subnet, sfu.Playback{Room: target.Room, Publication: target.Publication}, open)
}

// AdmitPlayback is Admit for a viewer that may ask for less than the whole publication. For a
// publisher, playback is ignored.
func (g *Gate) AdmitPlayback(
	ctx context.Context, caller access.Principal, target access.Target, subnet netip.Addr, playback sfu.Playback, open func(session.Labels) error,
) error {
	labels, releaseQuota, err := g.Access.Sessions.Admit(caller, target, subnet, g.Participants.RemoteHolders(ctx, caller, target))
	if err != nil {
		return err
	}
	defer releaseQuota()
	role, size := load.Viewer, int64(viewerSize)
	if target.Action == auth.Publish {
		role, size = load.Publisher, publisherSize
	}
	holder := caller.Holder(target.Room, subnet)
	account, err := g.Memory.Admit(memory.Owner{Holder: holder, Room: target.Room}, memory.Sessions, size)
	if err != nil {
		return err
	}
	access.AdmissionOf(labels).Charge(account)
	if role == load.Viewer {
		releaseLink, err := g.Link.Reserve(labels, holder, g.Rooms.ExpectedRate(playback))
		if err != nil {
			return err
		}
		defer releaseLink()
	}
	releaseLoad, err := g.Admission.Admit(ctx, role, caller.Holder(target.Room, subnet))
	if err != nil {
		return err
	}
	defer releaseLoad()
	return open(labels)
}

// TakePlace calls open. If the room or the node is full, it frees a place that another caller
// holds without using it, and calls open again.
func (g *Gate) TakePlace(ctx context.Context, labels session.Labels, open func() error) error {
	const maxAttempts = 16 // another offer may take the free place first
	err := open()
	for range maxAttempts {
		freed := errors.Is(err, sfu.ErrTooMany) && g.Access.Sessions.FreePlaceInRoom(ctx, labels) ||
			errors.Is(err, session.ErrTooMany) && g.Access.Sessions.FreePlaceOnNode(ctx, labels)
		if !freed {
			break
		}
		err = open()
	}
	return err
}
