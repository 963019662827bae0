package auth

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// FuzzMapping checks that mapped claims yield only valid rooms and grants, within the limits.
func FuzzMapping(f *testing.F) {
	f.Add("scope=s/", "a.b.c", []byte(`{"scope":"openid s/publish,s/x","a":{"b.c":["r*","a/b",null]}}`))
	f.Add("can", "..", []byte(`{"can":["admin",7],"":{"":{"":"*"}}}`))
	f.Add("r=", "r=x", []byte(`{"r":"all xa xb","name":"`+strings.Repeat("ก", 50)+`"}`))
	f.Fuzz(func(t *testing.T, grants, rooms string, payload []byte) {
		m := &Mapping{Grants: []ClaimSource{ClaimSource(grants)}, Rooms: []ClaimSource{ClaimSource(rooms)}, DefaultRooms: []Pattern{"*"}}
		var raw rawClaims
		if !m.Grants[0].Valid() || !m.Rooms[0].Valid() || json.Unmarshal(payload, &raw) != nil {
			return
		}
		policy := &Policy{Mapping: m}
		claims, err := raw.decode(policy)
		if err != nil {
			if RefusalReason(err) == "" {
				t.Errorf("%v has no reason", err)
			}
			return
		}
		claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
		g, err := policy.validate(claims, "id")
		if reason := RefusalReason(err); strings.HasPrefix(reason, "can ") || strings.HasPrefix(reason, "rooms ") {
			t.Errorf("a mapped word was not filtered: %v", err)
		}
		if err == nil {
			checkLimits(t, g, true)
		}
	})
}
