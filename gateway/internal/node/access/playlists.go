package access

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// MaxPlaylistKeyLife is the longest validity of a playlist key.
	MaxPlaylistKeyLife = 24 * time.Hour

	maxPlaylistKey = 4 << 10 // bytes
)

var (
	errKeyInvalid = &problem.Error{Type: "invalid-token", Detail: "The key in the URL is not valid for this room. Request a new URL."}
	errKeyExpired = &problem.Error{Type: "token-expired", Detail: "The key in the URL has expired. Request a new URL."}
	errKeyRoom    = &problem.Error{Type: "token-revoked", Detail: "The room that this key was made for has been deleted."}
)

// Playlists authorizes requests for HLS playlists, and signs their URLs for players
// that cannot send a token.
//
// As with FileKeys, a key is the encrypted description of the token that obtained it.
// It opens the playlists of one room and nothing else.
type Playlists struct{ authority *Authority }

// playlistKey is the encrypted content of a key. It is a wire format.
type playlistKey struct {
	parent
	Lineage   lineage `json:"lineage,omitzero"`
	Moderates bool    `json:"mod,omitempty"`
	Records   bool    `json:"rec,omitempty"` // it opens all of the room's past
	Room      string  `json:"gen"`           // the room's generation
	Until     int64   `json:"until"`         // Unix milliseconds
}

// IsPublic reports whether every caller gets the room's playlists, so that they need no
// key and shared caches may store them.
func (l *Playlists) IsPublic(room cluster.Room) bool {
	return !room.Locked && !room.WaitingRoom && (l.authority.Policy.IsPublic(room) || l.authority.isOpen(room))
}

// Authorize returns the caller that may play a room, by its token or else by its key.
// signed reports that the key was used. HLS viewers have no session, so a locked room
// admits only moderators.
func (l *Playlists) Authorize(ctx context.Context, c Credentials, key, name string) (p Principal, signed bool, err error) {
	a := l.authority
	room := lookupRoom(a.registry, name)
	switch {
	case c.Kind == auth.NoCredentials && l.IsPublic(room):
		return Principal{Public: !a.isOpen(room)}, false, nil
	case c.Kind == auth.NoCredentials && key != "":
		signed = true
		p, err = l.authorizeKey(ctx, key, name)
	default:
		p, err = a.Offer(ctx, c, name, auth.Subscribe)
	}
	if err == nil && room.Locked && !a.moderates(p, name) {
		err = errLocked
	}
	return p, signed, err
}

// authorizeKey returns the caller of a key. It does not check the room's lock.
func (l *Playlists) authorizeKey(ctx context.Context, key, name string) (Principal, error) {
	a := l.authority
	p, err := l.verify(ctx, key, name)
	if err != nil {
		return p, a.count(err)
	}
	if err := a.Authorize(p, name, auth.Subscribe); err != nil {
		return p, err
	}
	return a.checkAdmitted(ctx, p, name)
}

// Recheck returns an error unless a caller that Authorize has admitted may also play the
// room with these settings, which may be newer or older than those that Authorize saw.
func (l *Playlists) Recheck(p Principal, room cluster.Room) (err error) {
	switch a := l.authority; {
	case l.IsPublic(room):
	case room.Locked && !a.moderates(p, room.Name):
		err = errLocked
	case room.WaitingRoom && !a.isAdmitted(p, room.Name) && !a.skipsWaiting(p, room):
		err = errNotAdmitted
	case p.Joined:
		_, err = a.rootGrants(p, room)
	case a.isOpen(room) && p.GuestID != "": // the waiting room has admitted it
	case p.Public || !a.Enabled() || !p.Allows(room.Name, auth.Subscribe): // it was admitted without proof
		err = errNoCredentials
	}
	return err
}

// Sign returns a key for a caller that has passed Authorize by its token, and Recheck. The
// key lasts for life, or until the token expires if that is earlier.
func (l *Playlists) Sign(ctx context.Context, p Principal, room cluster.Room, life time.Duration) (key string, until time.Time, err error) {
	return l.sign(ctx, p, room, life, false)
}

func (l *Playlists) sign(ctx context.Context, p Principal, room cluster.Room, life time.Duration, records bool) (key string, until time.Time, err error) {
	a := l.authority
	until = time.Now().Add(life)
	if !p.Expires.IsZero() && p.Expires.Before(until) {
		until = p.Expires
	}
	if err := a.keys.ensure(ctx, life); err != nil {
		return "", until, err
	}
	content := playlistKey{p.asParent(), p.lineage, a.moderates(p, room.Name), records, generation(room), until.UnixMilli()}
	for _, k := range a.keys.list() { // the oldest has reached every node
		if k.Expires.Before(until) {
			continue
		}
		sealed, err := seal(mac(k.Secret, playlistLabel), room.Name, content)
		if err != nil {
			return "", until, fmt.Errorf("access: sign a playlist URL: %w", err)
		}
		return base64.RawURLEncoding.EncodeToString(sealed), until, nil
	}
	return "", until, auth.ErrNoKey
}

// verify returns the principal of a key, with the rights that its root has now.
func (l *Playlists) verify(ctx context.Context, key, room string) (Principal, error) {
	a := l.authority
	content, genuine := l.open(key, room)
	switch {
	case !genuine:
		return Principal{}, errKeyInvalid
	case !time.Now().Before(time.UnixMilli(content.Until)):
		return Principal{}, errKeyExpired
	}
	if same, err := a.evaluate(ctx, func() bool { return content.Room == generation(lookupRoom(a.registry, room)) }); !same {
		return Principal{}, cmp.Or[error](err, errKeyRoom)
	}
	p := Principal{lineage: content.Lineage}
	p.TokenID, p.Identity, p.Issued, p.Expires = content.TokenID, content.Identity, content.Issued, content.Expires
	can := []auth.Grant{auth.Subscribe}
	if content.Moderates {
		can = append(can, auth.Moderate)
	}
	if content.Records {
		can = append(can, auth.Record)
	}
	p.Grants, p.onlyPlays = p.claims(room, can).Grants(), !content.Records
	return a.checkCurrent(ctx, p)
}

func (l *Playlists) open(key, room string) (content playlistKey, genuine bool) {
	if len(key) > maxPlaylistKey {
		return content, false
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(key)
	if err != nil {
		return content, false
	}
	for _, k := range l.authority.keys.list() {
		if unseal(mac(k.Secret, playlistLabel), room, sealed, &content) {
			return content, true
		}
	}
	return content, false
}
