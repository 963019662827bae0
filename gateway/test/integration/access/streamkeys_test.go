//go:build e2e

package access_test

import (
	"encoding/base64"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const streamKeysPath = "/v1/rooms/demo/keys"

func TestStreamKeyRequests(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Call("room-not-found", "POST", "/v1/rooms/other/keys", "all-admin-key", "")
		b.Call("field-invalid", "POST", streamKeysPath, "admin-key-1", `{"name":"a\nb"}`)
		b.Call("key-not-found", "DELETE", streamKeysPath+"/none", "admin-key-1", "")
		for range cluster.StreamKeyItem.Limit() - 1 {
			b.StreamKey()
		}
		last := b.StreamKey()
		b.Call("too-many-keys", "POST", streamKeysPath, "admin-key-1", "")
		b.Call("", "DELETE", streamKeysPath+"/"+last.ID, "admin-key-1", "")
		b.StreamKey()
	})
}

func TestStreamKeyStaysSecret(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		webhook := sim.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the auth webhook was called") }))
		t.Cleanup(webhook.Close)
		file := filepath.Join(t.TempDir(), "secret")
		fixture.WriteFile(t, file, "whsec_"+base64.StdEncoding.EncodeToString([]byte("0123456789abcdefghijklmnopqrstuv")))
		b := fixture.StartRoom(t, func(c *gateway.Config) { c.AuthWebhook, c.AuthWebhookSecretFile = webhook.URL, file })

		created := b.Node.DoJSON(t, "POST", streamKeysPath, "admin-key-1", `{"name":"Stage"}`, "Idempotency-Key", "once")
		key := fixture.Decode[fixture.CreatedKey](t, created)
		if !regexp.MustCompile(`^sluicekey_demo_[A-Z2-7]{26}$`).MatchString(key.Secret) || created.Header.Get("Cache-Control") != "private, no-store" {
			t.Fatalf("got %v %s, want a secret that is not cached", created.Header, created.Body)
		}
		b.Offer("", "/whip/demo", key.Secret)
		b.Offer("insufficient-scope", "/whip/other", key.Secret)
		b.Offer("invalid-token", "/whip/other", strings.Replace(key.Secret, "demo", "other", 1))
		b.Offer("invalid-token", "/whip/demo", key.Secret[:len(key.Secret)-1])
		b.Call("insufficient-scope", "GET", "/v1/me", key.Secret, "")

		b.WantText(b.Call("", "GET", streamKeysPath, "admin-key-1", ""), key.ID, "Stage")
		for _, path := range []string{streamKeysPath, "/v1/rooms/demo", "/v1/rooms/demo/sessions", "/v1/cluster/snapshot"} {
			if strings.Contains(b.Call("", "GET", path, "all-admin-key", "").Body, key.Secret) {
				t.Errorf("%s has the secret", path)
			}
		}
	})
}

func TestStreamKeyModeration(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]func(*gateway.Config){"with authentication": fixture.WithKeys(t), "without": func(*gateway.Config) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				b := fixture.Room{T: t, Node: fixture.Start(t, option)}
				b.Node.CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
				key, other := b.StreamKey(), b.StreamKey()
				b.Offer("insufficient-scope", "/whep/demo", key.Secret)
				b.Call("insufficient-scope", "GET", "/v1/rooms/demo/messages", key.Secret, "")
				if a := b.Node.DoJSON(t, "POST", "/v1/rooms/demo/join", key.Secret, `{"identity":"ann"}`); a.StatusCode != http.StatusForbidden {
					t.Errorf("join: got %d %s, want 403", a.StatusCode, a.Body)
				}

				b.Set(`{"waiting_room":true}`)
				b.Kick(b.Publish("kicked", key.Secret, key.Identity).Session)
				first := b.Publish("main", key.Secret, key.Identity)
				b.Offer("publication-busy", "/whip/demo", other.Secret)
				b.Set(`{"locked":true}`)
				b.Offer("room-locked", "/whip/demo/other", other.Secret)
				b.Publish("main", key.Secret, key.Identity)
				testwait.Eventually(t, "the first session is replaced", func() bool {
					return strings.Contains(b.Call("", "GET", "/v1/rooms/demo/sessions/"+first.Session, "admin-key-1", "").Body, `"cause":"replaced"`)
				})

				b.Set(`{"locked":false,"waiting_room":false,"password":null,"public":true}`)
				b.Offer("", "/whep/demo", key.Secret)
				key = b.StreamKey() // the publishers above keep theirs
				deleted, revoked := b.Offer("", "/whip/demo/a", key.Secret), b.Offer("", "/whip/demo/b", other.Secret)
				b.Call("", "DELETE", streamKeysPath+"/"+key.ID, "admin-key-1", "")
				b.AwaitCause(deleted, "token-revoked")
				b.Offer("invalid-token", "/whip/demo", key.Secret)
				b.Node.Revoke(t, "all-admin-key", `{"room":"demo"}`)
				b.WantCause(revoked, "")
				b.Node.Revoke(t, "all-admin-key", `{"identity":"`+other.Identity+`"}`)
				b.AwaitCause(revoked, "token-revoked")
			})
		})
	}
}

func TestMuteFollowsAStreamKey(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		key, other := b.StreamKey(), b.StreamKey()
		for name, token := range map[string]string{"stream": key.Secret, "static": "publish-key"} {
			session := b.Publish(name, token, "key-").Session
			b.Call("", "PATCH", "/v1/rooms/demo/publications/"+name, "moderate-key", `{"muted":{"video":true}}`)
			b.Kick(session)
		}
		if !b.Publish("renamed", key.Secret, key.Identity).Muted.Video {
			t.Error("the stream key has escaped its mute under another name")
		}
		if b.Publish("other", other.Secret, other.Identity).Muted.Video || b.Publish("shared", "publish-key", "key-").Muted.Video {
			t.Error("another stream key, or another user of a static key, is muted")
		}
		b.Call("", "PATCH", "/v1/rooms/demo/publications/renamed", "moderate-key", `{"muted":{"video":false}}`)
		if b.Publish("third", key.Secret, key.Identity).Muted.Video {
			t.Error("the stream key is still muted")
		}
	})
}
