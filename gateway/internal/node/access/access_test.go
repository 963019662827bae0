package access

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is an Authority on a real registry.
type fixture struct {
	*Authority
	t       *testing.T
	jwts    *auth.Keys
	current Verifiers
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, jwts: must(auth.ParseKeys([]byte(strings.Repeat("k", 32))))}
	log := slog.New(slog.DiscardHandler)
	registry := must(cluster.Open(t.Context(), cluster.Config{Node: "n1", Dir: t.TempDir(), Log: log, OnChange: func(c cluster.Change) { f.Apply(c) }}))
	t.Cleanup(func() { _ = registry.Close() })
	f.setKeys("static-key * publish,subscribe,record")
	f.Authority = New(Config{Node: "n1", Registry: registry, Log: log, Verifiers: func() *Verifiers { return &f.current }})
	return f
}

func (f *fixture) setKeys(file string) {
	static := must(auth.ParseTokens(strings.NewReader(file)))
	f.current = Verifiers{All: auth.Chain(static, f.jwts), Static: static, Keys: f.jwts}
}

func bearerToken(token string) Credentials {
	if token == "" {
		return Credentials{}
	}
	return Credentials{Kind: auth.BearerToken, Token: token}
}

func (f *fixture) joinWithKey() string {
	return must(f.Join(f.t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken("static-key")})).Token
}

func (f *fixture) want(token string, grant auth.Grant, want string) {
	f.t.Helper()
	_, err := f.Offer(f.t.Context(), bearerToken(token), "r", grant)
	if refusal, _ := errors.AsType[*problem.Error](err); (err != nil || want != "") && (refusal == nil || refusal.Type != want) {
		f.t.Errorf("%s: got %v, want %q", grant, err, want)
	}
}

func TestDerivedCredentialsFollowTheKeyFile(t *testing.T) {
	f := newFixture(t)
	token := f.joinWithKey()
	key := must(f.Authenticate(t.Context(), bearerToken("static-key")))
	query := must(url.ParseQuery(must(f.Files.Sign(t.Context(), key, "r", "rec", 0))[1:]))
	if !f.Files.Valid(t.Context(), query, "rec", "0") || f.Files.Valid(t.Context(), query, "rec", "1") || f.Files.Valid(t.Context(), query, "other", "0") {
		t.Error("a signed URL is not valid for exactly its own file")
	}
	f.setKeys("static-key * subscribe")
	f.want(token, auth.Subscribe, "")
	f.want(token, auth.Publish, "insufficient-scope")
	if f.Files.Valid(t.Context(), query, "rec", "0") {
		t.Error("a signed URL is valid after its key lost the record grant")
	}
	f.setKeys("another-key * subscribe")
	f.want(token, auth.Subscribe, "token-revoked")
}

func TestOperatorKeepsFileURLsInARevokedRoom(t *testing.T) {
	f := newFixture(t)
	sign := func(rooms auth.Pattern) url.Values {
		token := must(f.jwts.Mint(auth.Claims{Identity: "ops", Rooms: []auth.Pattern{rooms}, Can: []auth.Grant{auth.Admin, auth.Record}, Expires: time.Now().Add(time.Hour)}))
		return must(url.ParseQuery(must(f.Files.Sign(t.Context(), must(f.Authenticate(t.Context(), bearerToken(token))), "r", "rec", 0))[1:]))
	}
	operator, tenant := sign("*"), sign("r*")
	for _, room := range []string{"r", ""} {
		must(f.registry.Revoke(t.Context(), cluster.Request{}, cluster.Revocation{Identity: "ops", Room: room}))
		if got, want := f.Files.Valid(t.Context(), operator, "rec", "0"), room != ""; got != want {
			t.Errorf("revoked in %q: got valid %t for the operator, want %t", room, got, want)
		}
		if f.Files.Valid(t.Context(), tenant, "rec", "0") {
			t.Errorf("revoked in %q: the tenant's URL is valid", room)
		}
	}
}

func TestJWTCannotPoseAsAStaticKey(t *testing.T) {
	f := newFixture(t)
	key := must(f.Authenticate(t.Context(), bearerToken("static-key")))
	f.want(must(f.jwts.Mint(auth.Claims{ID: key.TokenID, Lineage: []byte(`{"static":true}`), Expires: time.Now().Add(time.Hour)})), auth.Publish, "insufficient-scope")
}

func TestKickHoldsUntilItIsStored(t *testing.T) {
	f := newFixture(t)
	token := f.joinWithKey()
	f.leases.open("s", "r", must(f.Authenticate(t.Context(), bearerToken(token))).bearer(), func(diagnosis.Cause) {})
	f.kicks.store = func(context.Context, cluster.Request, cluster.Revocation) (cluster.Revocation, error) {
		return cluster.Revocation{}, cluster.ErrNoLeader
	}
	if err := f.Sessions.Kick(t.Context(), "s", "r", func(diagnosis.Cause) {}); !errors.Is(err, cluster.ErrNoLeader) {
		t.Errorf("got %v, want the registry's error", err)
	}
	f.Apply(cluster.Change{Kind: cluster.Reloaded})
	f.want(token, auth.Subscribe, "token-revoked")
	f.kicks.store = f.registry.Revoke
	if err := f.kicks.flush(t.Context()); err != nil || len(f.registry.Revocations()) != 1 {
		t.Fatalf("got %v and %v, want one stored revocation", err, f.registry.Revocations())
	}
	f.want(token, auth.Subscribe, "token-revoked")
	if err := f.registry.Unrevoke(t.Context(), cluster.Request{}, f.registry.Revocations()[0].ID); err != nil {
		t.Fatal(err)
	}
	f.want(token, auth.Subscribe, "")
}

func TestRenewalKeepsItsAge(t *testing.T) {
	f := newFixture(t)
	room := must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", Members: []string{"ann"}}))
	if err := f.keys.rotate(t.Context()); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	old, _, err := f.keys.tokens.Mint(auth.Claims{ // without a lineage, as the first release wrote it
		ID: newTokenID(viaMemberName, room), Identity: "ann", Rooms: []auth.Pattern{"r"}, Can: RoomGrants(), Issued: now.Add(-time.Hour), Expires: now.Add(time.Hour),
	})
	renewed := must(f.Join(t.Context(), JoinRequest{Room: "r", Credentials: bearerToken(must(old, err))})).Token
	if !must(f.Authenticate(t.Context(), bearerToken(renewed))).Claimed {
		t.Error("a member name became a proved identity")
	}
	must(f.registry.Revoke(t.Context(), cluster.Request{}, cluster.Revocation{Room: "r", Before: now.Add(-time.Minute)}))
	f.want(renewed, auth.Subscribe, "token-revoked")
}

func TestReservationOfAPublication(t *testing.T) {
	offer := func(identity string, claimed bool) *Admission {
		return &Admission{bearer: bearer{identity: identity, lineage: lineage{Joined: true, Claimed: claimed}}, publication: publicationKey{"r", "main"}}
	}
	for _, tc := range []struct {
		claimed  bool
		cause    diagnosis.Cause
		reserved bool
	}{
		{false, diagnosis.CauseDeleted, true},
		{false, diagnosis.CauseKicked, false},
		{true, diagnosis.CauseConsentLost, true},
		{true, diagnosis.CauseDeleted, false},
		{true, diagnosis.CauseNoICE, false},
	} {
		p, holder, now := newPublications(), offer("ann", tc.claimed), time.Now()
		p.hold(holder, now)
		p.release(holder, tc.cause, now)
		if got := !p.available(offer("bob", true), now); got != tc.reserved {
			t.Errorf("%+v: got reserved %t", tc, got)
		}
		if !p.available(offer("ann", tc.claimed), now) || !p.available(offer("bob", true), now.Add(reservationTime)) {
			t.Errorf("%+v: reserved against its own holder, or for too long", tc)
		}
	}
}

func TestQuotaOfARoomToken(t *testing.T) {
	for _, tc := range []struct {
		publishes, connected bool
		roomLimit, want      int
	}{{false, false, 0, maxUnconnected}, {false, true, 0, 100}, {true, true, 0, maxPublications}, {true, true, 40, 20}, {true, false, 2, 2}} {
		open := map[*Admission]struct{}{}
		for i := range 100 {
			a := &Admission{publication: publicationKey{room: "r"}, connected: func() bool { return tc.connected }}
			if tc.publishes {
				a.publication.name = strconv.Itoa(i)
			}
			if (Policy{}).checkQuota(a, cluster.Room{Name: "r", MaxPublications: tc.roomLimit}, open) == nil {
				open[a] = struct{}{}
			}
		}
		if len(open) != tc.want {
			t.Errorf("%+v: got %d sessions", tc, len(open))
		}
	}
}

func TestLinkSecretIsNotStored(t *testing.T) {
	f := newFixture(t)
	_, secret, err := f.Links.Create(t.Context(), Principal{}, "r", "rec", "", nil)
	_, random, _ := strings.Cut(secret, ".")
	if stored := LinkEntries(f.registry, "rec"); err != nil || len(stored) != 1 || strings.Contains(stored[0].Key+string(stored[0].Value), random) {
		t.Errorf("got %+v and %v, want one entry without the secret", stored, err)
	}
}

func TestConcurrentLinksStayWithinTheLimit(t *testing.T) {
	f := newFixture(t)
	var requests sync.WaitGroup
	var created atomic.Int32
	for range maxLinks + 50 {
		requests.Go(func() {
			if _, _, err := f.Links.Create(t.Context(), Principal{}, "r", "rec", "", nil); err == nil {
				created.Add(1)
			}
		})
	}
	requests.Wait()
	if stored := len(LinkEntries(f.registry, "rec")); stored != maxLinks || created.Load() != maxLinks {
		t.Errorf("%d links were created and %d are stored, want %d", created.Load(), stored, maxLinks)
	}
}
