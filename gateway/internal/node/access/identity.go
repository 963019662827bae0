package access

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// MaxIdentity is the limit of an identity or display name, in bytes.
const MaxIdentity = 128

// MainPublication is the publication of a publisher that names none.
const MainPublication = "main"

// screenSuffix marks the screen share of a participant's publication.
const screenSuffix = "-screen"

// keyIdentity matches the identity that package auth derives from a token without one.
var keyIdentity = regexp.MustCompile(`^key-[0-9a-f]{16}$`)

// ValidIdentity reports whether s can be an identity or a display name.
func ValidIdentity(s string) bool {
	return s != "" && len(s) <= MaxIdentity && utf8.ValidString(s) &&
		strings.TrimSpace(s) == s && !strings.ContainsFunc(s, unicode.IsControl)
}

// isPersonal reports whether a token's identity names a user rather than the token itself.
func isPersonal(identity string) bool { return identity != "" && !keyIdentity.MatchString(identity) }

// IsUser reports whether an identity can be that of a user, unlike the identity of a key.
func IsUser(identity string) bool { return isPersonal(identity) && ValidIdentity(identity) }

// isDeceptive reports whether an identity is invisible, or reorders or breaks the text around it.
func isDeceptive(identity string) bool {
	return visible(identity) == "" || strings.ContainsFunc(identity, disturbsLayout)
}

// disturbsLayout reports whether r is a line separator, or a bidirectional embedding, override or
// isolate. Direction marks and joiners are allowed, because several scripts need them.
func disturbsLayout(r rune) bool {
	return r >= '\u2028' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// CheckDisplayed returns an error unless text, from the named field of a request, is empty or
// can be shown to other users.
func CheckDisplayed(field, text string) error {
	switch {
	case text != "" && !ValidIdentity(text):
		return problem.InvalidField("%s is at most %d bytes, without control characters and without spaces around it.", field, MaxIdentity)
	case strings.ContainsFunc(text, disturbsLayout):
		return problem.InvalidField("%s must not contain bidirectional overrides or line separators.", field)
	}
	return nil
}

// displayName returns the name under which others see a caller, or "" to show its identity.
// It repairs what CheckDisplayed cannot refuse: the claims of a token.
func displayName(identity, name string) string {
	if visible(name) == "" {
		if !strings.ContainsFunc(identity, disturbsLayout) {
			return ""
		}
		name = identity
	}
	return strings.Map(func(r rune) rune {
		if disturbsLayout(r) {
			return -1
		}
		return r
	}, name)
}

// visible normalizes an identity and removes the characters that a reader cannot see.
func visible(identity string) string {
	const brailleBlank = '\u2800'
	return strings.TrimSpace(norm.NFKC.String(strings.Map(func(r rune) rune {
		if r >= utf8.RuneSelf && (r == brailleBlank || unicode.In(r, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)) {
			return -1
		}
		return r
	}, identity)))
}

func isMember(room cluster.Room, identity string) bool {
	_, found := slices.BinarySearch(room.Members, identity)
	return found
}

func resemblesMember(room cluster.Room, identity string) bool {
	seen := visible(identity)
	return slices.ContainsFunc(room.Members, func(member string) bool { return visible(member) == seen })
}

// PublicationOf returns the name of a participant's own publication: its identity,
// or a stable substitute if that is "main" or not a valid name.
func PublicationOf(identity string) string {
	if name.Valid(identity) && identity != MainPublication {
		return identity
	}
	sum := sha256.Sum256([]byte(identity))
	return "p-" + hex.EncodeToString(sum[:8])
}

// ownsPublication reports whether a publication is the camera or screen of identity.
func ownsPublication(identity, publication string) bool {
	own := PublicationOf(identity)
	return publication == own || publication == own+screenSuffix
}
