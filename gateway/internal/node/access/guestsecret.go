package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"regexp"
	"slices"
	"strings"
)

// The secret of an invite or a recording link is ID.RANDOM. The ID is a digest of the rest, so a
// secret can be told from a similar name without knowing its room or recording. Invites of older
// releases have a random ID.
var guestSecretSyntax = regexp.MustCompile(`([a-z2-7]{12})\.([A-Z2-7]{26})`)

// newGuestSecret returns the ID and the secret of a new invite or recording link.
func newGuestSecret() (id, secret string) {
	random := rand.Text()[:26] // a later Go may return more than guestSecretSyntax matches
	id = guestSecretID(random)
	return id, id + "." + random
}

func guestSecretID(random string) string {
	sum := sha256.Sum256([]byte(random))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:12])
}

// containsGuestSecret reports whether a name contains a result of newGuestSecret.
func containsGuestSecret(name string) bool {
	return slices.ContainsFunc(guestSecretSyntax.FindAllStringSubmatch(name, -1), func(match []string) bool {
		return match[1] == guestSecretID(match[2])
	})
}
