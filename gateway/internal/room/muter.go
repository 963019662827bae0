package room

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/mutes"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const pathMute = "/node/mute" // mutes a publication on its publisher's node

type muteRequest struct {
	Room        string    `json:"room"`
	Publication string    `json:"publication"`
	Muted       sfu.Muted `json:"muted"`
}

// Muter applies a moderator's mutes to current and later publications.
type Muter struct {
	rpc          *noderpc.RPC
	store        *mutes.Store
	participants *Participants
	sfu          *sfu.Rooms
	sessions     *session.Table

	mu chanlock.Mutex // held while a publication's state is read and changed
}

// NewMuter returns a Muter and registers its RPC handler.
func NewMuter(rpc *noderpc.RPC, store *mutes.Store, participants *Participants, rooms *sfu.Rooms, sessions *session.Table) *Muter {
	noderpc.Handle(rpc, pathMute, func(_ context.Context, r muteRequest) error {
		_, err := rooms.Mute(r.Room, r.Publication, r.Muted)
		return err
	})
	return &Muter{rpc: rpc, store: store, participants: participants, sfu: rooms, sessions: sessions}
}

// Mute changes which tracks of a publication are muted. The change also applies to
// later publications of the same name or person. Concurrent changes to audio and to
// video both take effect. Call Save afterwards.
func (m *Muter) Mute(ctx context.Context, room string, pub sfu.PublicationInfo, change func(sfu.Muted) sfu.Muted) error {
	publisher, _ := m.participants.lookup(ctx, pub.Session, pub.Identity)
	return m.apply(ctx, room, pub.Name, m.personOf(room, publisher), change)
}

// Save stores a room's mutes as mutes.Store.Save does. After an error they hold only on this node.
func (m *Muter) Save(ctx context.Context, room string, stale error) error {
	err := m.store.Save(ctx, room, stale)
	if _, moved := m.participants.node.RemoteOwner(room); moved && err == nil { // the store may have dropped them
		err = noderpc.ErrNotOwner
	}
	if err != nil {
		return fmt.Errorf("%w: %w", &problem.Error{
			Type:   "registry-unavailable",
			Detail: "The change holds on this node only, and is lost if the room changes its node before the registry accepts writes again. Repeat the request.",
		}, err)
	}
	return nil
}

// MuteAll is like Mute for the live publications of all identities but those in except.
// A guest is not excepted by claiming an identity that the caller or someone else in the room
// has proved. MuteAll continues after an error.
func (m *Muter) MuteAll(ctx context.Context, caller access.Participant, room string, except []string, change func(sfu.Muted) sfu.Muted) error {
	info, err := m.sfu.Info(room)
	if err != nil {
		return err
	}
	proved := m.participants.provedIdentities(room)
	if !caller.Claimed {
		proved[caller.Identity] = true
	}
	for _, pub := range info.Publications {
		if !pub.Live || pub.Name == info.Settings.Mix {
			continue
		}
		publisher, _ := m.participants.lookup(ctx, pub.Session, pub.Identity)
		if slices.Contains(except, pub.Identity) && (!publisher.Claimed || !proved[pub.Identity]) {
			continue
		}
		if failed := m.apply(ctx, room, pub.Name, m.personOf(room, publisher), change); !errors.Is(failed, sfu.ErrPublicationNotFound) {
			err = cmp.Or(err, failed)
		}
	}
	return err
}

func (m *Muter) apply(ctx context.Context, room, name, person string, change func(sfu.Muted) sfu.Muted) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	pub, _, err := FindPublication(m.sfu, room, name)
	if err != nil {
		return err
	}
	muted := change(pub.Muted)
	if len(pub.Path) > 0 { // the publisher, and perhaps viewers, stayed on the room's previous owner
		if err := m.rpc.CallWithin(ctx, noderpc.CallTimeout, pub.Path[0], pathMute, muteRequest{room, name, muted}); err != nil {
			return fmt.Errorf("%w: %w", noderpc.ErrUnreachable, err)
		}
	}
	if _, err := m.sfu.Mute(room, name, muted); err != nil {
		return err
	}
	m.store.Update(room, name, person, change)
	for _, s := range Publishers(m.sessions, room) {
		m.MuteNew(session.PublicID(s.ID()), s.Labels())
	}
	return nil
}

// MuteNew applies the stored mutes to a publisher whose media has not started yet.
func (m *Muter) MuteNew(sessionID string, l session.Labels) {
	m.sfu.MuteClaim(l.Room, l.Publication, sessionID, m.MutedOf(l))
}

// MutedOf returns the mutes that apply to a publisher's session.
func (m *Muter) MutedOf(l session.Labels) sfu.Muted {
	return m.store.Get(l.Room, l.Publication, m.personOf(l.Room, access.AdmissionOf(l).Participant()))
}

// RestoreMute applies the result of MutedOf in an earlier process. Only a temporary room needs that,
// because the registry has the mutes of the others.
func (m *Muter) RestoreMute(l session.Labels, muted sfu.Muted) {
	if _, isRegistered := m.participants.node.Registry.Room(l.Room); isRegistered || muted == (sfu.Muted{}) {
		return
	}
	m.store.Update(l.Room, l.Publication, m.personOf(l.Room, access.AdmissionOf(l).Participant()), func(sfu.Muted) sfu.Muted { return muted })
}

// personOf returns the person or stream key under which the store keeps a publisher's mutes, or "".
func (m *Muter) personOf(room string, publisher access.Participant) string {
	return access.MuteKey(m.participants.node.Registry, room, publisher)
}
