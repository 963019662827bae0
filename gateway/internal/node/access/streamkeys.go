package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// StreamKeyPrefix starts every secret, which continues with ROOM_RANDOM. It names the room
// because a request to a session URL does not.
const StreamKeyPrefix = "sluicekey_"

var (
	errNoStreamKey = &problem.Error{Type: "invalid-token", Detail: "The stream key is wrong or was deleted."}
	errOnlyPublish = &problem.Error{Type: "insufficient-scope", Detail: "A stream key can only publish to its room."}
)

// StreamKey is a revocable secret that publishes to one room. The registry stores it as JSON.
type StreamKey struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Creator string    `json:"creator,omitempty"`
	Created time.Time `json:"created"`
	Digest  []byte    `json:"digest"` // SHA-256 of the secret
}

// Identity returns the identity of the key's sessions. It has the form of a static key's, so
// it does not count as a person; see MuteKey.
func (k StreamKey) Identity() string { return "key-" + k.ID }

// MuteKey returns the key under which a mute follows a participant to its later publications in
// a room, or "". Unlike a static key, a stream key belongs to one encoder.
func MuteKey(registry *cluster.Node, room string, p Participant) string {
	if id, ok := strings.CutPrefix(p.Identity, "key-"); ok && !p.Claimed {
		if _, isStreamKey := registry.Item(cluster.StreamKeyItem, room, id); isStreamKey {
			return p.Key
		}
	}
	return p.person()
}

// streamKeyOf returns the fields of a key that follow from its secret.
func streamKeyOf(secret string) StreamKey {
	sum := sha256.Sum256([]byte(secret))
	return StreamKey{ID: hex.EncodeToString(sum[:8]), Digest: sum[:]}
}

// StreamKeys manages the stream keys of all rooms.
type StreamKeys struct {
	registry *cluster.Node
	storage  *Storage
}

// Create adds a key to a created room, and returns it with its secret.
func (s *StreamKeys) Create(ctx context.Context, creator Principal, room, label string) (key StreamKey, secret string, err error) {
	if err := CheckDisplayed("name", label); err != nil {
		return key, "", err
	}
	// The registry checks this too, but even a refused write raises its version.
	if _, created := s.registry.Room(room); !created {
		return key, "", problem.Newf("room-not-found", "A stream key needs a permanent room. Create it with POST /v1/rooms.")
	}
	if err := s.storage.CheckSettings(creator, room); err != nil {
		return key, "", err
	}
	secret = StreamKeyPrefix + room + "_" + rand.Text()
	key = streamKeyOf(secret)
	key.Name, key.Creator, key.Created = label, creator.Identity, time.Now().UTC()
	value, err := json.Marshal(key)
	if err != nil {
		return key, "", fmt.Errorf("access: encode a stream key: %w", err)
	}
	_, err = s.registry.PutItem(ctx, cluster.Request{}, cluster.Item{Kind: cluster.StreamKeyItem, Room: room, Name: key.ID, Value: value})
	if errors.Is(err, cluster.ErrLimit) {
		err = problem.New("too-many-keys")
	}
	return key, secret, err
}

// List returns the keys of a room, sorted by ID.
func (s *StreamKeys) List(room string) []StreamKey {
	var keys []StreamKey
	for _, item := range s.registry.Items(cluster.StreamKeyItem, room) {
		if key, ok := decodeStreamKey(item, true); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// Delete deletes a key. Every node then ends the key's sessions.
func (s *StreamKeys) Delete(ctx context.Context, room, id string) error {
	err := s.registry.DeleteItem(ctx, cluster.Request{}, cluster.StreamKeyItem, room, id)
	if errors.Is(err, cluster.ErrNotFound) {
		return problem.New("key-not-found")
	}
	return err
}

func (s *StreamKeys) get(room, id string) (StreamKey, bool) {
	return decodeStreamKey(s.registry.Item(cluster.StreamKeyItem, room, id))
}

func decodeStreamKey(item cluster.Item, found bool) (key StreamKey, ok bool) {
	ok = found && json.Unmarshal(item.Value, &key) == nil
	return key, ok
}

// isStreamKey reports whether the token is meant as a stream key, even if it is mistyped.
// A key of the token file may have the same prefix.
func (a *Authority) isStreamKey(ctx context.Context, token string) bool {
	if !strings.HasPrefix(token, StreamKeyPrefix) {
		return false
	}
	static := a.verifiers().Static
	if static == nil {
		return true
	}
	_, err := static.Verify(ctx, token)
	return err != nil
}

// roomOfStreamKey returns the room that a secret names.
func roomOfStreamKey(secret string) (room string, ok bool) {
	rest, ok := strings.CutPrefix(secret, StreamKeyPrefix)
	room = rest[:max(0, strings.LastIndexByte(rest, '_'))]
	return room, ok && name.Valid(room)
}

// parseStreamKey returns the principal of a secret. Like a static key it has neither an issue
// time nor an expiry, so only a revocation that names it applies.
func (a *Authority) parseStreamKey(ctx context.Context, secret string) (Principal, error) {
	room, ok := roomOfStreamKey(secret)
	if !ok {
		return Principal{}, errNoStreamKey
	}
	key := streamKeyOf(secret)
	valid, err := a.evaluate(ctx, func() bool {
		stored, _ := a.StreamKeys.get(room, key.ID)
		return subtle.ConstantTimeCompare(stored.Digest, key.Digest) == 1
	})
	if err != nil {
		return Principal{}, err
	}
	if !valid {
		return Principal{}, errNoStreamKey
	}
	p := Principal{StreamKey: key.ID}
	p.Identity, p.TokenID = key.Identity(), key.Identity()
	p.Grants = p.claims(room, []auth.Grant{auth.Publish}).Grants()
	return p, nil
}

// explainOtherRoom replaces the error of a valid key that is used for another room. Other servers
// have URLs such as rtmp://HOST/live/KEY.
func explainOtherRoom(err error, secret, room string) error {
	own, ok := roomOfStreamKey(secret)
	if !ok || own == room {
		return err
	}
	return &problem.Error{Type: "insufficient-scope", Detail: "This key is for the room `" + own + "`. Use that name in the URL.", Scope: string(auth.Publish)}
}
