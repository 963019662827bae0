package access

import (
	"context"
	"path"
	"regexp"
	"strings"
)

// minEmbeddedToken is the length from which a token within a longer name is no coincidence.
const minEmbeddedToken = 16

// streamKeySyntax matches a stream key within other text, also one that has lost a few characters.
var streamKeySyntax = regexp.MustCompile(StreamKeyPrefix + `.+_[A-Z2-7]{16}`)

// inviteSyntax matches the end of an invite's secret, which a client's own names can have too.
var inviteSyntax = regexp.MustCompile(`\.[A-Z2-7]{26}`)

// ResemblesInvite reports whether a name may be the secret of an invite, and is better not logged.
func ResemblesInvite(name string) bool { return inviteSyntax.MatchString(name) }

// IsSecret reports whether a name that a client has sent is a stream key, a static key, the
// secret of an invite or a recording link, or the client's own token. Viewers, webhooks and the log
// get names, so such a one must be refused.
func (a *Authority) IsSecret(ctx context.Context, name, token string) bool {
	v := a.verifiers()
	switch {
	case name == "":
		return false
	case streamKeySyntax.MatchString(name), containsGuestSecret(name):
		return true
	case v.All == nil: // clients send dummies, such as the room's name
		return false
	case name == token, len(token) >= minEmbeddedToken && strings.Contains(name, token):
		return true
	case v.Static == nil:
		return false
	}
	_, err := v.Static.Verify(ctx, name)
	if extension := path.Ext(name); err != nil && extension != "" { // as in KEY.m3u8
		_, err = v.Static.Verify(ctx, strings.TrimSuffix(name, extension))
	}
	return err == nil
}

// IsSecretRoom is IsSecret for the name of a room. That of a created room is public already,
// and its administrator must be able to delete it.
func (a *Authority) IsSecretRoom(ctx context.Context, room, token string) bool {
	if !a.IsSecret(ctx, room, token) {
		return false
	}
	_, created := a.registry.Room(room)
	return !created
}
