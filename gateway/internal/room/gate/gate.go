// Package gate decides whether an authorized caller may open a session on this node now,
// whatever its protocol, and whether a source, destination or mix may start.
package gate

import (
	"cmp"
	"context"
	"errors"
	"net/netip"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/gateway/internal/room/uplink"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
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
	r, err := g.reserve(ctx, caller, target, subnet, playback, 0)
	if err != nil {
		return err
	}
	defer r.releaseQuota()
	defer r.releaseLink()
	defer r.releaseLoad()
	return open(r.labels)
}

// Readmit is Admit for a publisher of an earlier process. The node had the capacity for it, so only its
// credential and the memory can refuse it.
func (g *Gate) Readmit(saved access.SavedAdmission, labels session.Labels, open func(session.Labels) error) error {
	labels, release, err := g.Access.Sessions.Readmit(saved, labels)
	if err != nil {
		return err
	}
	defer release()
	account, err := g.Memory.Admit(memory.Owner{Holder: saved.Holder, Room: labels.Room}, memory.Sessions, publisherSize)
	if err != nil {
		return err
	}
	access.AdmissionOf(labels).Charge(account)
	return open(labels)
}

// reservation is what an admitted caller holds until its session counts instead.
type reservation struct {
	labels                                 session.Labels
	releaseQuota, releaseLink, releaseLoad func()
}

// reserve applies all checks, and charges extra bytes besides those of a session.
func (g *Gate) reserve(
	ctx context.Context, caller access.Principal, target access.Target, subnet netip.Addr, playback sfu.Playback, extra int64,
) (r reservation, err error) {
	r.labels, r.releaseQuota, err = g.Access.Sessions.Admit(caller, target, subnet, g.Participants.RemoteHolders(ctx, caller, target))
	if err != nil {
		return r, err
	}
	defer func() {
		if err != nil {
			r.releaseQuota()
		}
	}()
	role, size := load.Viewer, int64(viewerSize)
	if target.Action == auth.Publish {
		role, size = load.Publisher, publisherSize
	}
	holder := caller.Holder(target.Room, subnet)
	account, err := g.Memory.Admit(memory.Owner{Holder: holder, Room: target.Room}, memory.Sessions, size+extra)
	if err != nil {
		return r, err
	}
	access.AdmissionOf(r.labels).Charge(account)
	r.releaseLink = func() {}
	if role == load.Viewer {
		r.releaseLink, err = g.Link.Reserve(r.labels, holder, g.Rooms.ExpectedFlow(playback))
		if err != nil {
			return r, err
		}
	}
	r.releaseLoad, err = g.Admission.Admit(ctx, role, holder)
	if err != nil {
		r.releaseLink()
	}
	return r, err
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
