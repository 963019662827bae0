package access

import (
	"fmt"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

var (
	errNoCredentials = &problem.Error{Type: "unauthorized"}
	errRevoked       = &problem.Error{Type: "token-revoked"}
	errRootGone      = &problem.Error{Type: "token-revoked", Detail: "The password, membership, invite or key that this token came from is no longer valid. Join again."}
	errJoinRefused   = &problem.Error{Type: "join-refused"}
	errLocked        = &problem.Error{Type: "room-locked"}
	errChatLocked    = &problem.Error{Type: "room-locked", Detail: "Only the room's participants and moderators have its events and messages while it is locked. Give a bot the grant `moderate`."}
	errNoIdentity    = &problem.Error{Type: "field-invalid", Detail: "identity is missing."}
)

// Arguments of MissingGrant that do not name one room.
const (
	AnyRoom  = ""
	AllRooms = "*"
)

// MissingGrant returns the error for a caller that has none of the grants in room.
func MissingGrant(room string, anyOf ...auth.Grant) error {
	names := make([]string, len(anyOf))
	for i, grant := range anyOf {
		names[i] = "`" + string(grant) + "`"
	}
	where := " for room `" + room + "`"
	switch room {
	case AnyRoom:
		where = ""
	case AllRooms:
		where = " for all rooms (`*`)"
	}
	return &problem.Error{Type: "insufficient-scope", Detail: "This request requires the " + strings.Join(names, " or ") + " grant" + where + ".", Scope: string(anyOf[0])}
}

// explainRefusal adds a detail to the error of a token that has a valid signature.
func explainRefusal(err error) error {
	reason := auth.RefusalReason(err)
	if reason == "" {
		return err
	}
	return fmt.Errorf("%w: %w", &problem.Error{Type: "invalid-token", Detail: "The signature is valid, but the claim " + reason + "."}, err)
}
