package dvr

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// These are a stored format. The key of a marker is markerDir/INSTALLATION/ROLE.
const (
	markerDir = "installations"
	// An owner has found nothing in the prefix that it did not know, or an administrator has adopted it.
	roleOwner = "owner"
	roleGuest = "guest"
	// installationTable has the ID of this installation as its first key, and its role as the value.
	// It is created with the first marker.
	installationTable = "dvr-installation"
)

const markerTimeout = 10 * time.Second

// marker is an object which says that an installation has video in the store's prefix.
type marker struct{ installation, role string }

func (m marker) key() string { return objectstore.Key(markerDir, m.installation, m.role) }

// ownership decides whether the orphans in the store are this installation's. The other series need no
// marker, because only the registry that knows one can have written it. It is safe for concurrent use.
type ownership struct {
	registry *cluster.Node
	surveyor *surveyor
	store    *objectstore.Store
	dir      string // for temporary files
}

// id returns "" until this installation has written a marker.
func (o *ownership) id() string {
	if entries := o.registry.Entries(installationTable, "", "", 1); len(entries) > 0 {
		return entries[0].Key
	}
	return ""
}

// isSoleOwner reports whether the prefix names this installation as its owner, and no other.
func (o *ownership) isSoleOwner(found *survey) bool {
	return slices.Equal(found.markers, []marker{{o.id(), roleOwner}})
}

// isForeign reports whether the prefix has video that another installation may have written.
func (o *ownership) isForeign(found *survey, policies map[series]policy) bool {
	return anyPolicy(policies, isUnknown) && !o.isSoleOwner(found)
}

func isUnknown(p policy) bool { return !p.isKnown() }

func anyPolicy(policies map[series]policy, match func(policy) bool) bool {
	for _, p := range policies {
		if match(p) {
			return true
		}
	}
	return false
}

// update makes this installation's marker match the series that remain in the store.
func (o *ownership) update(ctx context.Context, found *survey, remaining map[series]policy) error {
	hasOwn, hasUnknown := anyPolicy(remaining, policy.isKnown), anyPolicy(remaining, isUnknown)
	role := ""
	switch {
	case hasOwn && !hasUnknown, hasUnknown && slices.Contains(found.markers, marker{o.id(), roleOwner}):
		role = roleOwner
	case hasOwn:
		role = roleGuest
	}
	// Another installation's marker names nothing once all of its video has been adopted.
	return o.mark(ctx, found, role, !hasUnknown)
}

// mark leaves this installation with the marker of a role, or with none for "".
func (o *ownership) mark(ctx context.Context, found *survey, role string, removeOthers bool) error {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	if role != "" && !slices.Contains(found.markers, marker{o.id(), role}) {
		if err := o.put(ctx, role); err != nil {
			return err
		}
	}
	own := marker{o.id(), role}
	var err error
	if e, ok := o.registry.Entry(installationTable, own.installation); ok && string(e.Value) != role {
		e.Value = []byte(role)
		_, err = o.registry.PutEntry(ctx, cluster.Request{}, e)
	}
	for _, m := range found.markers {
		if m != own && (removeOthers || m.installation == own.installation) {
			err = errors.Join(err, o.store.Delete(ctx, m.key()))
			o.surveyor.latest.Store(nil)
		}
	}
	return err
}

// hasRole reports whether a sweep has left a marker of this installation.
func (o *ownership) hasRole() bool {
	e, _ := o.registry.Entry(installationTable, o.id())
	return len(e.Value) > 0
}

// put uploads a marker of this installation.
func (o *ownership) put(ctx context.Context, role string) error {
	if o.id() == "" {
		if _, err := o.registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: installationTable, Key: rand.Text()}); err != nil {
			return err
		}
	}
	defer o.surveyor.latest.Store(nil)
	return putText(ctx, o.store, o.dir, marker{o.id(), role}.key(), "This Sluice installation stores DVR video here.\n")
}

// putText uploads a small object by way of a temporary file in dir.
func putText(ctx context.Context, s *objectstore.Store, dir, key, text string) error {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	dir, err := os.MkdirTemp(dir, ".upload")
	if err != nil {
		return err
	}
	upload := objectstore.Upload{Key: key, File: filepath.Join(dir, "text"), Type: "text/plain"}
	err = os.WriteFile(upload.File, []byte(text), 0o600)
	if err == nil {
		_, err = s.Put(ctx, upload)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// hasLostMarker reports whether something else has removed this installation's marker.
func (o *ownership) hasLostMarker(found *survey) bool {
	return o.hasRole() && !slices.ContainsFunc(found.markers, func(m marker) bool { return m.installation == o.id() })
}

// takeOver makes this installation the sole owner of the prefix.
func (o *ownership) takeOver(ctx context.Context) error {
	found, err := o.surveyor.recent(ctx)
	if err != nil {
		return err
	}
	if err := o.mark(ctx, found, roleOwner, true); err != nil {
		return err
	}
	// This write makes the other nodes list the markers again.
	_, err = o.registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: installationTable, Key: o.id(), Value: []byte(roleOwner)})
	return err
}
