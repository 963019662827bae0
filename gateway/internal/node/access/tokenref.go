package access

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// tokenRef is a bearer as nodes exchange it.
type tokenRef struct {
	Token   parent  `json:"token"`
	Lineage lineage `json:"lineage"`
}

func (r tokenRef) bearer() bearer {
	p := Principal{lineage: r.Lineage}
	p.TokenID, p.Identity, p.Issued, p.Expires = r.Token.TokenID, r.Token.Identity, r.Token.Issued, r.Token.Expires
	return p.bearer()
}

// TokenRef identifies the principal's token for KickToken, on any node. It is not a
// credential.
func (p Principal) TokenRef() (json.RawMessage, error) {
	text, err := json.Marshal(tokenRef{p.asParent(), p.lineage})
	if err != nil {
		return nil, fmt.Errorf("access: encode a token reference: %w", err)
	}
	return text, nil
}

// IsRevoked reports whether the token of a TokenRef has lost its connections to a room. It is
// false for an empty reference.
func (s *Sessions) IsRevoked(room string, ref json.RawMessage) bool {
	var r tokenRef
	return json.Unmarshal(ref, &r) == nil && (s.leases.revoked.covers(r.bearer(), room, time.Now()) || s.withdrawn(r.bearer(), room))
}

// KickToken revokes the token of a TokenRef in a room, as Kick does for a session. An
// empty reference names no token.
func (s *Sessions) KickToken(ctx context.Context, room string, ref json.RawMessage) error {
	if len(ref) == 0 {
		return nil
	}
	var r tokenRef
	if err := json.Unmarshal(ref, &r); err != nil {
		return fmt.Errorf("access: decode a token reference: %w", err)
	}
	if err := s.kicks.add(ctx, room, []bearer{r.bearer()}); err != nil {
		return fmt.Errorf("%w: %w", &problem.Error{
			Type:   "registry-unavailable",
			Detail: "The participant was removed and this node refuses its token. The kick is stored, and reaches other nodes, when the registry accepts writes again.",
		}, err)
	}
	return nil
}
