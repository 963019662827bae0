package access

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// PastRights says which of a room's stored past a caller that may play the room can be shown.
type PastRights struct {
	Subscribes bool // a credential gives it subscribe, and not only the room's being public
	Records    bool // it also has record
}

// AuthorizePast is Authorize for a room's stored past. A key counts in a public room too, and
// neither a lock nor a waiting room keeps out a caller with record.
//
// Without authentication every caller has record, as in the control API, unless isTrusted is false.
// The caller must then call PastRights, which checks the lock for a key.
func (l *Playlists) AuthorizePast(ctx context.Context, c Credentials, key, name string, isTrusted bool) (p Principal, signed bool, err error) {
	signed = c.Kind == auth.NoCredentials && key != ""
	if signed {
		p, err = l.authorizeKey(ctx, key, name)
	} else {
		p, _, err = l.Authorize(ctx, c, "", name)
	}
	if (errors.Is(err, errLocked) || errors.Is(err, errNotAdmitted)) && l.records(p, name, isTrusted) {
		err = nil
	}
	return p, signed, err
}

// PastRights is Recheck for a caller that AuthorizePast has admitted.
func (l *Playlists) PastRights(p Principal, room cluster.Room, isTrusted bool) (PastRights, error) {
	a := l.authority
	rights := PastRights{Records: l.records(p, room.Name, isTrusted)}
	isAnyone := p.Public || a.isOpen(room) && !room.WaitingRoom
	rights.Subscribes = !isAnyone && p.Allows(room.Name, auth.Subscribe)
	if rights.Records {
		room.Locked, room.WaitingRoom = false, false
	}
	return rights, l.Recheck(p, room)
}

func (l *Playlists) records(p Principal, room string, isTrusted bool) bool {
	if !l.authority.Enabled() {
		return isTrusted
	}
	return !p.onlyPlays && p.Allows(room, auth.Record) && p.Allows(room, auth.Subscribe)
}

// SignPast is Sign for a key that also carries the caller's grant record. The key is empty if the
// caller needs none, because it has shown no credential.
func (l *Playlists) SignPast(ctx context.Context, p Principal, room cluster.Room, life time.Duration) (key string, err error) {
	a := l.authority
	if !room.WaitingRoom && (p.Public || a.isOpen(room)) {
		return "", nil
	}
	key, _, err = l.sign(ctx, p, room, life, l.records(p, room.Name, false))
	return key, err
}
