//go:build e2e

package access_test

import (
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const (
	userKeyLine = "user-key-1 demo publish,subscribe\n"
	lastingKeys = fixture.TokenFile + "other-key-1 demo publish,subscribe\n"
	nextSecret  = "the-next-signing-secret-which-is-long-enough"
)

// site is a cluster of two nodes that reload their key files, with the live room "demo".
type site struct {
	t                   *testing.T
	owner, edge         fixture.Room
	keyFile, secretFile string
	keySet              *keyServer
	offers              map[auth.Grant]string
}

func startSite(t *testing.T) *site {
	t.Helper()
	dir := t.TempDir()
	s := &site{t: t, keyFile: filepath.Join(dir, "keys"), secretFile: filepath.Join(dir, "secret"), keySet: newKeyServer(t)}
	s.offers = map[auth.Grant]string{
		auth.Publish:   fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly),
		auth.Subscribe: fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly),
	}
	fixture.WriteFile(t, s.keyFile, lastingKeys+userKeyLine)
	fixture.WriteFile(t, s.secretFile, fixture.SigningSecret+"\n")
	s.owner = s.startNode("n1", func(c *gateway.Config) { c.BootstrapExpect = 1 })
	s.edge = s.startNode("n2", func(c *gateway.Config) { c.Join = []string{s.owner.Node.ClusterAddress()} })
	s.owner.Node.CreateRoom(t, "all-admin-key",
		`{"name":"demo","password":"pw-123456","members":["chair","vice"],"member_proof":"name","guests":["publish","subscribe"],"public":true,"hls":true}`)
	fixture.HLSPublish(t, s.owner.Node, "demo", s.owner.StreamKey().Secret, fixture.HLSVideo())
	gatewaytest.Eventually(t, "the edge knows the owner", func() bool { return s.edge.Node.OwnerOf("demo") == "n1" })
	return s
}

func (s *site) startNode(name string, join func(*gateway.Config)) fixture.Room {
	s.t.Helper()
	cfg := fixture.LoopbackConfig(s.t)
	cfg.Node = name
	cfg.Cluster = "127.0.0.1:0"
	cfg.Relay = "always"
	cfg.DrainDeadline = 300 * time.Millisecond
	cfg.AuthTokenFile = s.keyFile
	cfg.AuthKeyFile = s.secretFile
	cfg.AuthJWKS = s.keySet.URL
	cfg.AuthIssuer = "https://idp.example/"
	cfg.AuthAudience = "sluice"
	join(&cfg)
	log := slog.New(slog.NewTextHandler(testlog.Output(s.t), nil))
	n := gatewaytest.Run(s.t, cfg, log, func(g *gateway.Gateway) { g.ReloadOn(func() (gateway.Config, error) { return cfg, nil }, nil) })
	n.WaitReady(s.t)
	return fixture.Room{T: s.t, Node: fixture.AsNode(n)}
}

func userClaims(identity string) map[string]any {
	return fixture.ClaimsFor("", "sub", identity, "can", []string{"publish", "subscribe"}, "iss", "https://idp.example/", "aud", "sluice")
}

// use is something that a credential has opened or obtained.
type use struct {
	credential, name string
	grants           []auth.Grant // on which it depends
	lasts            func() bool
}

// open uses a token in every way that its grants allow, on both nodes.
func (s *site) open(credential, token string, can ...auth.Grant) (uses []use) {
	s.t.Helper()
	add := func(name string, lasts func() bool, grants ...auth.Grant) {
		uses = append(uses, use{credential, name, grants, lasts})
	}
	session := func(b fixture.Room, path string, grant auth.Grant) {
		id, _ := b.Node.Post(s.t, path, token, s.offers[grant])
		if got := fixture.ServingNode(id); got != b.Node.Name() {
			s.t.Fatalf("%s is served by %s, want %s", path, got, b.Node.Name())
		}
		add(path+" on "+b.Node.Name(), func() bool { return b.Node.CauseOf(s.t, id) != "token-revoked" }, grant)
	}
	if slices.Contains(can, auth.Publish) {
		session(s.owner, "/whip/demo/"+strings.ReplaceAll(credential, " ", "-"), auth.Publish)
	}
	if !slices.Contains(can, auth.Subscribe) {
		return uses
	}
	for _, b := range []fixture.Room{s.owner, s.edge} {
		session(b, "/whep/demo/main", auth.Subscribe)
		if token == "" {
			continue
		}
		stream := fixture.OpenStream(s.t, b.Node.Client, b.Node.URL()+"/v1/rooms/demo/events", fixture.BearerOf(token)...)
		add("events on "+b.Node.Name(), func() bool { return isOpen(stream) }, can...)
		add("new requests on "+b.Node.Name(), s.succeeds(b, "/v1/rooms/demo/messages", fixture.BearerOf(token)...), auth.Subscribe)
	}
	return uses
}

// signHLS obtains a signed HLS URL, which a room must be private for.
func (s *site) signHLS(credential, token string) (uses []use) {
	path := "/hls/demo/index.m3u8" + fixture.HLSKey(s.owner, token, "")
	for _, b := range []fixture.Room{s.owner, s.edge} {
		uses = append(uses, use{credential, "HLS on " + b.Node.Name(), []auth.Grant{auth.Subscribe}, s.succeeds(b, path)})
	}
	return uses
}

func (s *site) succeeds(b fixture.Room, path string, headers ...string) func() bool {
	return func() bool { return b.Node.Do(s.t, "GET", path, headers, "").StatusCode == http.StatusOK }
}

func isOpen(stream *fixture.SSEStream) bool {
	for {
		select {
		case _, open := <-stream.Events:
			if !open {
				return false
			}
		default:
			return true
		}
	}
}

// credentials has one credential of each kind.
type credentials struct {
	invite    fixture.CreatedInvite
	streamKey fixture.CreatedKey
	uses      []use
}

func (s *site) useAll(public bool) (c credentials) {
	b := s.owner
	c.invite = b.Invite(`{}`)
	c.streamKey = b.StreamKey()
	c.uses = s.open("stream key", c.streamKey.Secret, auth.Publish)
	if public {
		c.uses = append(c.uses, s.open("anonymous", "", auth.Subscribe)...)
	} else {
		b.Set(`{"public":false}`)
	}
	for name, token := range map[string]string{
		"static key":      "user-key-1",
		"static key join": b.Join("user-key-1", `{"identity":"sam"}`),
		"other key":       "other-key-1",
		"JWT":             fixture.Sign(s.t, userClaims("ann")),
		"JWT join":        b.Join(fixture.Sign(s.t, userClaims("ann")), `{}`),
		"provider":        s.keySet.sign(s.t, userClaims("pat")),
		"provider join":   b.Join(s.keySet.sign(s.t, userClaims("pam")), `{}`),
		"password":        b.Guest("gus"),
		"invite":          b.Join("", c.invite.As("ivy")),
		"other invite":    b.Join("", b.Invite(`{}`).As("ida")),
		"member":          b.Join("", `{"identity":"chair"}`),
		"other member":    b.Join("", `{"identity":"vice"}`),
	} {
		c.uses = append(c.uses, s.open(name, token, auth.Publish, auth.Subscribe)...)
		if !public {
			c.uses = append(c.uses, s.signHLS(name, token)...)
		}
	}
	return c
}

// withdrawal takes a grant, or else all of them, from some credentials.
type withdrawal struct {
	do     func(*site, credentials)
	from   []string
	grant  auth.Grant
	public bool
}

func withdrawals() map[string]withdrawal {
	set := func(change string) func(*site, credentials) {
		return func(s *site, _ credentials) { s.owner.Set(change) }
	}
	saveKeys := func(text string) func(*site, credentials) {
		return func(s *site, _ credentials) { fixture.WriteFile(s.t, s.keyFile, text) }
	}
	saveSecrets := func(text string) func(*site, credentials) {
		return func(s *site, _ credentials) { fixture.WriteFile(s.t, s.secretFile, text) }
	}
	// saveSlowly leaves both files incomplete for a while, and then restores them.
	saveSlowly := func(keys, secret string, pause time.Duration) func(*site, credentials) {
		return func(s *site, c credentials) {
			saveKeys(keys)(s, c)
			saveSecrets(secret)(s, c)
			time.Sleep(pause)
			saveKeys(lastingKeys+userKeyLine)(s, c)
			saveSecrets(fixture.SigningSecret)(s, c)
		}
	}
	staticKey := []string{"static key", "static key join"}
	return map[string]withdrawal{
		"key removed":        {do: saveKeys(lastingKeys), from: staticKey},
		"key loses publish":  {do: saveKeys(lastingKeys + "user-key-1 demo subscribe\n"), from: staticKey, grant: auth.Publish},
		"key loses room":     {do: saveKeys(lastingKeys + "user-key-1 other publish,subscribe\n"), from: staticKey},
		"secret replaced":    {do: saveSecrets(nextSecret), from: []string{"JWT", "JWT join"}},
		"secret added":       {do: saveSecrets(nextSecret + "\r\n" + fixture.SigningSecret + "\r\n")},
		"short secret added": {do: saveSecrets(fixture.SigningSecret + "\ntoo short\n")},
		"files emptied":      {do: saveSlowly("", "", 5*time.Second)},
		"files broken":       {do: saveSlowly("user-key-1 demo pub", "short", 5*time.Second)},
		"files truncated":    {do: saveSlowly(lastingKeys, nextSecret, time.Second)},
		"provider rotates":   {do: (*site).rotateProvider, from: []string{"provider", "provider join"}},
		"password changed":   {do: set(`{"password":"another one"}`), from: []string{"password"}},
		"password removed":   {do: set(`{"password":null}`), from: []string{"password"}},
		"guests only watch":  {do: set(`{"guests":["subscribe"]}`), from: []string{"password", "invite", "other invite"}, grant: auth.Publish},
		"member removed":     {do: set(`{"members":["vice"]}`), from: []string{"member"}},
		"proof required":     {do: set(`{"member_proof":"token"}`), from: []string{"member", "other member"}},
		"room made private":  {do: set(`{"public":false}`), from: []string{"anonymous"}, public: true},
		"title changed":      {do: set(`{"title":"Another"}`)},
		"invite deleted": {from: []string{"invite"}, do: func(s *site, c credentials) {
			s.edge.Call("", "DELETE", "/v1/rooms/demo/invites/"+c.invite.ID, "all-admin-key", "")
		}},
		"stream key deleted": {from: []string{"stream key"}, do: func(s *site, c credentials) {
			s.edge.Call("", "DELETE", "/v1/rooms/demo/keys/"+c.streamKey.ID, "all-admin-key", "")
		}},
		"identity revoked": {from: []string{"JWT", "JWT join"}, do: func(s *site, _ credentials) {
			s.edge.Node.Revoke(s.t, "all-admin-key", `{"identity":"ann"}`)
		}},
	}
}

// rotateProvider replaces the provider's key. The nodes notice when a token names the new one.
func (s *site) rotateProvider(credentials) {
	s.keySet.rotate(s.t, "two")
	for _, b := range []fixture.Room{s.owner, s.edge} {
		b.Call("", "GET", "/v1/me", s.keySet.sign(s.t, userClaims("new")), "")
	}
}

// TestWithdrawals crosses every kind of credential with every withdrawal.
func TestWithdrawals(t *testing.T) {
	t.Parallel()
	for name, w := range withdrawals() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				s := startSite(t)
				if name == "provider rotates" {
					time.Sleep(30 * time.Second) // between two fetches of the key set
				}
				c := s.useAll(w.public)
				w.do(s, c)
				time.Sleep(3 * time.Second)
				for _, u := range c.uses {
					ends := slices.Contains(w.from, u.credential) && (w.grant == "" || slices.Contains(u.grants, w.grant))
					if got := u.lasts(); got == ends {
						t.Errorf("%s, %s: got lasting %t, want %t", u.credential, u.name, got, !ends)
					}
				}
			})
		})
	}
}

func TestEmptiedKeyFileEndsSessionsLater(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startSite(t)
		stream := fixture.OpenStream(t, s.owner.Node.Client, s.owner.Node.URL()+"/v1/rooms/demo/events", fixture.BearerOf("user-key-1")...)
		fixture.WriteFile(t, s.keyFile, "")
		time.Sleep(time.Second)
		s.owner.Offer("invalid-token", "/whip/demo/x", "user-key-1")
		time.Sleep(30 * time.Second)
		if isOpen(stream) {
			t.Error("the stream of a key outlasts its empty file")
		}
	})
}

func TestEmptiedSecretFileEndsSessionsLater(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startSite(t)
		token := fixture.Sign(t, userClaims("ann"))
		stream := fixture.OpenStream(t, s.owner.Node.Client, s.owner.Node.URL()+"/v1/rooms/demo/events", fixture.BearerOf(token)...)
		fixture.WriteFile(t, s.secretFile, "\r\n")
		time.Sleep(time.Second)
		s.owner.Offer("invalid-token", "/whip/demo/x", token)
		time.Sleep(30 * time.Second)
		if isOpen(stream) {
			t.Error("the stream of a JWT outlasts its empty file")
		}
	})
}

// A bot has neither a session nor a participant_key.
func TestBotReconnectsToALockedRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startSite(t)
		bot := fixture.BearerOf(fixture.Sign(t, userClaims("bot")))
		open := func(when string, want int) *fixture.SSEStream {
			t.Helper()
			stream := fixture.OpenStream(t, s.edge.Node.Client, s.edge.Node.URL()+"/v1/rooms/demo/events", bot...)
			if got := stream.Response.StatusCode; got != want {
				t.Fatalf("%s: got status %d, want %d", when, got, want)
			}
			return stream
		}
		stream := open("before the lock", http.StatusOK)
		s.owner.Set(`{"locked":true}`)
		stream.Close()
		time.Sleep(3 * time.Second)
		stream = open("after a drop", http.StatusOK)
		s.owner.Node.Drain(time.Minute)
		gatewaytest.Eventually(t, "the room's log has moved", func() bool { return !isOpen(stream) })
		time.Sleep(3 * time.Second)
		open("after a move", http.StatusOK).Close()
		time.Sleep(6 * time.Second)
		open("after it has left", http.StatusForbidden)
	})
}

func TestUnreachableKeySetEndsNoSession(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startSite(t)
		token := s.owner.Join(s.keySet.sign(t, userClaims("pat")), `{}`)
		stream := fixture.OpenStream(t, s.owner.Node.Client, s.owner.Node.URL()+"/v1/rooms/demo/events", fixture.BearerOf(token)...)
		s.keySet.Close()
		// A node that starts now has never seen the keys.
		late := s.startNode("n3", func(c *gateway.Config) { c.Join = []string{s.owner.Node.ClusterAddress()} })
		late.Offer("", "/whep/demo", token)
		fixture.WriteFile(t, s.keyFile, lastingKeys)
		time.Sleep(3 * time.Second)
		if !isOpen(stream) {
			t.Error("the stream has ended")
		}
	})
}

func TestRoomTokenOfANewKeyWorksOnEveryNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startSite(t)
		time.Sleep(30 * time.Second) // between two fetches of the key set
		s.keySet.rotate(t, "two")
		s.edge.Offer("", "/whep/demo", s.owner.Join(s.keySet.sign(t, userClaims("pat")), `{}`))
	})
}

func TestPasswordEndsSessionsOfAnOpenRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.Room{T: t, Node: fixture.Start(t)}
		b.Node.CreateRoom(t, "", `{"name":"demo","wait":true}`)
		viewers := []string{b.Offer("", "/whep/demo", ""), b.Offer("", "/whep/demo", b.Join("", `{"identity":"ann"}`))}
		encoder := b.Offer("", "/whip/demo", b.StreamKey().Secret)
		b.Set(`{"password":"pw-123456"}`)
		for _, session := range viewers {
			b.AwaitCause(session, "token-revoked")
		}
		b.WantCause(encoder, "")
	})
}
