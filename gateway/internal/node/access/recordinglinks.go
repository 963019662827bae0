package access

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// linkTable has the links by recording and ID. Like recordings, its entries outlast their room.
	linkTable = "recording-links"
	maxLinks  = 100 // unexpired, per recording
)

var (
	errNoLink       = &problem.Error{Type: "link-not-found"}
	errTooManyLinks = &problem.Error{Type: "too-many-links"}
)

// RecordingLink is a revocable secret that plays one recording. Like an invite, it does not depend
// on its creator's token. The registry stores it as JSON.
type RecordingLink struct {
	ID        string    `json:"id"`
	Recording string    `json:"recording"`
	Room      string    `json:"room"`
	Name      string    `json:"name,omitempty"`
	Creator   string    `json:"creator,omitempty"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`
	Digest    []byte    `json:"digest"` // SHA-256 of the secret
}

// RecordingLinks manages the links of all recordings.
type RecordingLinks struct{ authority *Authority }

// Create stores a link to a room's recording, and returns it with its secret. A nil expiry
// selects a week.
func (s *RecordingLinks) Create(ctx context.Context, creator Principal, room, recording, name string, expires *time.Time) (link RecordingLink, secret string, err error) {
	if err := CheckDisplayed("name", name); err != nil {
		return link, "", err
	}
	link = RecordingLink{Recording: recording, Room: room, Name: name, Creator: creator.Identity, Created: time.Now().UTC()}
	link.Expires, err = secretExpiry(link.Created, expires)
	if err != nil {
		return link, "", err
	}
	if len(s.List(recording, "", maxLinks)) >= maxLinks {
		return link, "", errTooManyLinks
	}
	if err := s.authority.Storage.checkSettings(creator, room, auth.Record); err != nil {
		return link, "", err
	}
	link.ID, secret = newGuestSecret()
	sum := sha256.Sum256([]byte(secret))
	link.Digest = sum[:]
	value, err := json.Marshal(link)
	if err != nil {
		return link, "", fmt.Errorf("access: encode a recording link: %w", err)
	}
	entry := cluster.Entry{Table: linkTable, Key: linkKey(recording, link.ID), Value: value, Expires: link.Expires}
	return link, secret, putWithinLimit(ctx, s.authority.registry, entry, linkKey(recording, ""), maxLinks, errTooManyLinks)
}

// List returns up to limit unexpired links of a recording whose IDs sort after the given one.
func (s *RecordingLinks) List(recording, after string, limit int) []RecordingLink {
	var links []RecordingLink
	for _, entry := range s.authority.registry.Entries(linkTable, linkKey(recording, ""), linkKey(recording, after), limit) {
		if link, ok := decodeLink(entry, true); ok {
			links = append(links, link)
		}
	}
	return links
}

// Revoke deletes a link, which ends the URLs that were signed for it. Unless p may record the
// link's room, it returns the error for an unknown ID.
func (s *RecordingLinks) Revoke(ctx context.Context, p Principal, recording, id string) error {
	if link, ok := s.get(recording, id); !ok || !p.Allows(link.Room, auth.Record) {
		return errNoLink
	}
	err := s.authority.registry.DeleteEntry(ctx, cluster.Request{}, linkTable, linkKey(recording, id))
	if errors.Is(err, cluster.ErrNotFound) {
		return errNoLink
	}
	return err
}

// Find returns the link of a recording that a secret belongs to. It returns cluster.ErrNoLeader
// if this node does not know the link and cannot catch up.
func (s *RecordingLinks) Find(ctx context.Context, recording, secret string) (link RecordingLink, err error) {
	id, _, wellFormed := strings.Cut(secret, ".")
	if !wellFormed {
		return link, errNoLink
	}
	_, err = s.authority.evaluate(ctx, func() (found bool) {
		link, found = s.get(recording, id)
		return found
	})
	if sum := sha256.Sum256([]byte(secret)); err == nil && subtle.ConstantTimeCompare(sum[:], link.Digest) != 1 {
		return RecordingLink{}, s.authority.count(errNoLink)
	}
	return link, err
}

func (s *RecordingLinks) get(recording, id string) (RecordingLink, bool) {
	return decodeLink(s.authority.registry.Entry(linkTable, linkKey(recording, id)))
}

// LinkEntries returns the registry entries of a recording's links, so that they can be deleted with it.
func LinkEntries(registry *cluster.Node, recording string) []cluster.Entry {
	return registry.Entries(linkTable, linkKey(recording, ""), "", 0)
}

func decodeLink(entry cluster.Entry, found bool) (link RecordingLink, ok bool) {
	ok = found && json.Unmarshal(entry.Value, &link) == nil
	return link, ok
}

func linkKey(recording, id string) string { return recording + "/" + id }
