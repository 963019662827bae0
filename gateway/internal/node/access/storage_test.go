package access

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

func (f *fixture) tenant(rooms auth.Pattern) string {
	return must(f.jwts.Mint(auth.Claims{Identity: "boss", Rooms: []auth.Pattern{rooms}, Can: []auth.Grant{auth.Moderate, auth.Subscribe}, Expires: time.Now().Add(time.Hour)}))
}

// joinAndKick lets a moderator join a user and kick it, and returns the user's token.
func (f *fixture) joinAndKick(moderator, room, identity string) string {
	ctx := f.t.Context()
	token := must(f.Join(ctx, JoinRequest{Room: room, Identity: identity, Credentials: bearerToken(moderator), PassLock: true})).Token
	f.leases.open("s", room, must(f.Authenticate(ctx, bearerToken(token))).bearer(), func(diagnosis.Cause) {})
	if err := f.Sessions.Kick(ctx, "s", room, func(diagnosis.Cause) {}); err != nil {
		f.t.Fatal(err)
	}
	f.Sessions.TrimKicks(ctx, must(f.Authenticate(ctx, bearerToken(moderator))), room)
	return token
}

func TestKicksOfATenantAreBounded(t *testing.T) {
	f := newFixture(t)
	const quota = 2 << 10
	f.Storage.SetQuota(quota)
	earlier, abuser := f.joinAndKick(f.tenant("r"), "r", "ann"), f.tenant("acme-*")
	others := f.Storage.usage.total[kickPool]
	for i := range 15 {
		room := fmt.Sprint("acme-", i)
		token := f.joinAndKick(abuser, room, "eve")
		if _, err := f.Offer(t.Context(), bearerToken(token), room, auth.Subscribe); !errors.Is(err, errRevoked) {
			t.Fatalf("kick %d: got %v, want the token revoked", i, err)
		}
	}
	f.want(earlier, auth.Subscribe, "token-revoked")
	followed := f.Storage.usage
	f.Apply(cluster.Change{Kind: cluster.Reloaded})
	if stored := f.Storage.usage; stored.total[kickPool] > others+2*quota || !reflect.DeepEqual(stored.total, followed.total) {
		t.Errorf("got %v bytes in the registry and %v by its changes, want the same, within twice the quota", stored.total, followed.total)
	}
}

func TestQuotaIsFreedByDeletionAndExpiry(t *testing.T) {
	f := newFixture(t)
	f.Storage.SetQuota(1)
	tenant := must(f.Authenticate(t.Context(), bearerToken(f.tenant("acme-*"))))
	revoke := func(request string) (cluster.Revocation, error) {
		return f.Storage.Revoke(t.Context(), tenant, cluster.Request{ID: request}, cluster.Revocation{Room: "acme-1"})
	}
	first := must(revoke("first"))
	if again := must(revoke("first")); again.ID != first.ID {
		t.Errorf("a repeated request got %s, want %s", again.ID, first.ID)
	}
	if err := f.registry.Unrevoke(t.Context(), cluster.Request{}, first.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := revoke(""); err == nil {
		t.Error("the stored result of the request is not charged")
	}
	f.Storage.usage.purge(time.Now().Add(resultLife + time.Second))
	if len(f.Storage.usage.rooms) > 0 {
		t.Errorf("got %v, want nothing left", f.Storage.usage.rooms)
	}
	must(revoke(""))
}

func TestRevokingOutlastsOtherKindsOfData(t *testing.T) {
	const quota = 1 << 10
	day := time.Now().Add(auth.DefaultMaxLife)
	roomToken := newTokenID(viaToken, cluster.Room{})
	kinds := map[string]cluster.Revocation{
		"identity": {Room: "r", Identity: "eve", Expires: day}, "token": {Room: "r", TokenID: roomToken, Expires: day}, "room": {Room: "r", Expires: day},
	}
	for _, filled := range []string{"kicks", "identity", "token", "room"} {
		t.Run(filled, func(t *testing.T) {
			f := newFixture(t)
			f.Storage.SetQuota(quota)
			moderator := f.tenant("r")
			tenant := must(f.Authenticate(t.Context(), bearerToken(moderator)))
			revoke := func(r cluster.Revocation) error {
				if r.TokenID == "" {
					r.Before = time.Unix(1, 0) // spares the moderator
				}
				_, err := f.Storage.Revoke(t.Context(), tenant, cluster.Request{}, r)
				return err
			}
			var err error
			for i := range 16 {
				if filled == "kicks" {
					f.joinAndKick(moderator, "r", "eve")
				} else if err = revoke(kinds[filled]); err != nil && i < 8 {
					t.Fatalf("revocation %d was refused while the registry had space: %v", i, err)
				}
			}
			if err == nil && filled != "kicks" {
				t.Error("revocations have no limit")
			}
			for kind, r := range kinds {
				if err := revoke(r); err != nil && kind != filled {
					t.Errorf("revoking the %s: %v", kind, err)
				}
			}
			f.want(f.joinAndKick(moderator, "r", "bob"), auth.Subscribe, "token-revoked")
		})
	}
}

// Kicks of JWTs are never deleted, so they must not take the space of those that are.
func TestKickIsNotTrimmedForKicksOfJWTs(t *testing.T) {
	f := newFixture(t)
	f.Storage.SetQuota(1 << 10)
	for i := range 8 {
		if err := f.kicks.add(t.Context(), "r", []bearer{{tokenID: fmt.Sprint(i), expires: time.Now().Add(time.Hour)}}); err != nil {
			t.Fatal(err)
		}
	}
	f.want(f.joinAndKick(f.tenant("r"), "r", "bob"), auth.Subscribe, "token-revoked")
}
