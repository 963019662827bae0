package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// resolveTimeout limits the check of a new URL's host name. Each connection checks it again.
const resolveTimeout = 2 * time.Second

// record is the value of a source or destination in the registry.
type record struct {
	Options
	Endpoint        // empty if it is sealed
	Sealed   []byte `json:"sealed,omitempty"`
	Target   string `json:"target"`
	// The identity and the access.Principal.HolderName of the caller that stored it. They are empty
	// in records of registry version 3.
	Creator string `json:"creator,omitempty"`
	Holder  string `json:"holder,omitempty"`
	// Proven is the revision with which a camera accepted the login, or 0; see storeProof. A release
	// that does not know it loses nothing but the proof, so it needs no registry version.
	Proven uint64 `json:"proven,omitempty"`

	id       ID
	revision uint64
}

func decode(k Kind, item cluster.Item) record {
	r := record{id: ID{k, item.Room, item.Name}, revision: item.Revision}
	_ = json.Unmarshal(item.Value, &r) // what cannot be read gets causeInvalidURL
	return r
}

// savedRevision returns the revision of the last change by a caller.
func (r *record) savedRevision() uint64 { return cmp.Or(r.Proven, r.revision) }

// records returns a room's records of some kinds, each sorted by name.
func (s *Service) records(room string, kinds ...Kind) (list []record) {
	for _, k := range kinds {
		for _, item := range s.cfg.Node.Registry.Items(k.item(), room) {
			list = append(list, decode(k, item))
		}
	}
	return list
}

// Info describes a source or destination, without its secrets.
type Info struct {
	ID
	Options
	Status
	Target  string // scheme, host and port
	Sealed  bool
	Creator string // the identity that stored it, or ""
	Node    string // the room's owner, or ""
	Warning string // about a setting, or ""
}

func (s *Service) describe(r record) Info {
	info := Info{ID: r.id, Options: r.Options, State: idle, Target: r.Target, Sealed: r.Sealed != nil, Creator: r.Creator}
	if e, err := s.cfg.Key.open(r); err == nil {
		info.Warning = e.warning(r.id.Kind)
	}
	if info.Warning == "" && r.OnDemand {
		if settings, _ := s.cfg.Node.Registry.Room(r.id.Room); settings.DVR != nil {
			info.Warning = room.OnDemandDVRWarning
		}
	}
	if owner, remote := s.cfg.Node.RemoteOwner(r.id.Room); remote { // otherwise it would have served the request
		info.Node, info.Status = owner, Status{retrying, Fault{Cause: causeCutOff}}
		return info
	}
	if s.cfg.Node.Owns(r.id.Room) {
		info.Node = s.cfg.Node.ID
	}
	if t := s.supervisor(r.id.Room).task(r.id); t != nil && t.record.savedRevision() == r.savedRevision() {
		info.Status = t.status()
	}
	return info
}

// Put creates or replaces a source or destination. Unchanged settings keep their connection and
// their creator. verify is as in Patch.
func (s *Service) Put(ctx context.Context, creator access.Principal, id ID, e Endpoint, o Options, verify bool) (_ Info, created bool, err error) {
	r, err := s.check(ctx, creator, record{id: id, Endpoint: e, Options: o})
	if err == nil && verify {
		err = s.verify(ctx, creator, r)
	}
	if err != nil {
		return Info{}, false, err
	}
	return s.store(ctx, creator, r)
}

// store writes a checked record. If it has a revision, that must be the stored one.
func (s *Service) store(ctx context.Context, creator access.Principal, r record) (_ Info, created bool, err error) {
	id := r.id
	r.Creator, r.Holder = creator.Identity, creator.HolderName(id.Room)
	item, exists := s.cfg.Node.Registry.Item(id.Kind.item(), id.Room, id.Name)
	if old := decode(id.Kind, item); exists && old.Options == r.Options && (old.Sealed != nil) == (s.cfg.Key != nil) {
		if stored, _ := s.cfg.Key.open(old); stored == r.Endpoint {
			if t := s.supervisor(id.Room).task(id); t != nil {
				signal(t.logins.resume)
			}
			return s.describe(old), false, nil
		}
	}
	if err := s.cfg.Key.seal(&r); err != nil {
		return Info{}, false, err
	}
	item, err = s.write(ctx, r)
	if errors.Is(err, cluster.ErrLimit) {
		err = problem.New("too-many-" + string(id.Kind) + "s")
	}
	if err != nil {
		return Info{}, false, err
	}
	s.cfg.Reconcile(id.Room) // the next viewer may already wait
	return s.describe(decode(id.Kind, item)), !exists, nil
}

func (s *Service) write(ctx context.Context, r record) (cluster.Item, error) {
	value, err := json.Marshal(r)
	if err != nil {
		return cluster.Item{}, err
	}
	item := cluster.Item{Kind: r.id.Kind.item(), Room: r.id.Room, Name: r.id.Name, Value: value, Revision: r.revision}
	return s.cfg.Node.Registry.PutItem(ctx, cluster.Request{}, item)
}

// storeProof notes in a source's record that its login has succeeded, so that this is known after
// a restart and on the next owner. It does nothing if the record has changed.
func (s *Service) storeProof(ctx context.Context, r record) {
	if item, _ := s.cfg.Node.Registry.Item(r.id.Kind.item(), r.id.Room, r.id.Name); r.Proven != 0 || item.Revision != r.revision {
		return
	}
	r.Proven = r.revision
	if _, err := s.write(ctx, r); err != nil { // the next connection tries again
		s.cfg.Log.Debug("successful login of a source not stored", "room", r.id.Room, "name", r.id.Name, "err", err)
	}
}

// check validates a new record and returns it normalized, with its target.
func (s *Service) check(ctx context.Context, caller access.Principal, r record) (record, error) {
	r.normalize()
	if !name.Valid(r.id.Name) {
		return r, problem.New("not-found")
	}
	room, err := s.room(r.id.Room)
	if err != nil {
		return r, err
	}
	if room.E2EE {
		return r, problem.Newf("room-encrypted", "A room with e2ee cannot have a %s, because the node does not have the media keys.", r.id.Kind)
	}
	if err := r.validate(); err != nil {
		return r, err
	}
	u, address, err := r.parse(r.id.Kind)
	if err != nil {
		return r, err
	}
	if maySplitPassword(u) {
		return r, errMalformedURL
	}
	if r.Fingerprint != "" && !strings.HasSuffix(u.Scheme, "s") {
		return r, problem.InvalidField("fingerprint needs a URL with TLS: rtsps, rtmps or https.")
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	if _, err := s.cfg.Dialer.Resolve(ctx, address); errors.Is(err, bridge.ErrAddress) {
		return r, s.addressProblem(caller, u.Scheme, address, err)
	}
	r.Target = u.Scheme + "://" + address
	return r, nil
}

func (s *Service) room(name string) (cluster.Room, error) {
	room, created := s.cfg.Node.Registry.Room(name)
	if !created {
		return room, problem.Newf("room-not-found", "Sources and destinations need a created room. Create it with sluice rooms create, or POST /v1/rooms, or PATCH it if it is live.")
	}
	return room, nil
}

// List returns a room's sources or destinations. Only the room's owner knows their states.
func (s *Service) List(k Kind, room string) (list []Info, err error) {
	if _, err := s.room(room); err != nil {
		return nil, err
	}
	for _, r := range s.records(room, k) {
		list = append(list, s.describe(r))
	}
	return list, nil
}

// Get returns one item of List.
func (s *Service) Get(id ID) (Info, error) {
	if _, err := s.room(id.Room); err != nil {
		return Info{}, err
	}
	item, exists := s.cfg.Node.Registry.Item(id.Kind.item(), id.Room, id.Name)
	if !exists {
		return Info{}, id.notFound()
	}
	return s.describe(decode(id.Kind, item)), nil
}

// Delete removes a source or destination. Its connection closes soon after.
func (s *Service) Delete(ctx context.Context, id ID) error {
	if _, err := s.Get(id); err != nil {
		return err
	}
	err := s.cfg.Node.Registry.DeleteItem(ctx, cluster.Request{}, id.Kind.item(), id.Room, id.Name)
	if errors.Is(err, cluster.ErrNotFound) {
		return id.notFound()
	}
	s.cfg.Reconcile(id.Room)
	return err
}

func (id ID) notFound() error { return problem.New(string(id.Kind) + "-not-found") }
