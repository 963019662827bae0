package access

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	// defaultQuota is what a tenant may hold in each pool of revocations, in bytes.
	defaultQuota = 4 << 20
	// It may hold more until all rooms together hold revocationsShort times as much.
	revocationsShort = 4
	// A tenant may hold settingsQuota times as much in settings, and more until all rooms
	// together hold settingsShort times as much.
	settingsQuota, settingsShort = 2, 8

	// resultLife is how long the registry keeps the result of a request with an ID.
	resultLife    = 10 * time.Minute
	purgeInterval = time.Minute
)

// Storage keeps one tenant from filling the registry. A tenant is the set of rooms that a token
// may administer or moderate, so a new token or identity does not get a new quota. The operator
// has no limit. Concurrent requests can exceed a quota by their own size.
type Storage struct {
	registry *cluster.Node
	maxRooms int
	log      *slog.Logger

	mu     sync.Mutex // guards the fields below
	quota  int
	usage  usage
	purged time.Time
}

// SetQuota replaces the quota of revocations, in bytes, and scales the others with it.
func (s *Storage) SetQuota(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quota = bytes
}

// reload counts the whole registry again.
func (s *Storage) reload() {
	u := usage{rooms: map[string]*roomUsage{}}
	for _, r := range s.registry.Rooms("", 0) {
		u.put(recordOfRoom(r))
	}
	for _, r := range s.registry.Revocations() {
		u.put(recordOfRevocation(r))
	}
	for _, table := range []string{inviteTable, linkTable, muteTable, removalTable, seriesTable, string(cluster.StreamKeyItem), string(cluster.SourceItem), string(cluster.DestinationItem)} {
		for _, e := range s.registry.Entries(table, "", "", 0) {
			u.put(recordOfEntry(e))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usage = u
}

func (s *Storage) apply(c cluster.Change) {
	if c.Kind == cluster.Reloaded {
		s.reload()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch c.Kind {
	case cluster.RoomCreated, cluster.RoomUpdated:
		s.usage.put(recordOfRoom(*c.Room))
	case cluster.RoomDeleted:
		s.usage.remove(recordOfRoom(*c.Before))
	case cluster.Revoked:
		s.usage.put(recordOfRevocation(*c.Revocation))
	case cluster.Unrevoked, cluster.RevocationExpired:
		s.usage.remove(recordOfRevocation(*c.Revocation))
	case cluster.EntryPut:
		s.usage.put(recordOfEntry(*c.Entry))
	case cluster.EntryDeleted:
		s.usage.remove(recordOfEntry(*c.Entry))
	default:
	}
}

// tenantOf returns the rooms that are charged for p's write to a room. A token for all rooms is
// charged for that room only, or it would be refused because of what others have stored. also has
// the grants besides admin and moderate that allow the write.
func tenantOf(p Principal, room string, also ...auth.Grant) Scope {
	patterns := slices.Concat(p.Patterns(auth.Admin), p.Patterns(auth.Moderate))
	for _, grant := range also {
		patterns = append(patterns, p.Patterns(grant)...)
	}
	return Scope{Rooms: append(slices.DeleteFunc(patterns, func(p auth.Pattern) bool { return p == AllRooms }), auth.Pattern(room))}
}

// Writer returns who is charged for p's writes while the registry's disk is full. As with the quotas,
// a new token or identity of a moderator gets no new share. room is empty if the route names none.
func (p Principal) Writer(room string) diskspace.Writer {
	if p.AllowsEverywhere(auth.Admin) {
		return diskspace.Operator.Named("")
	}
	patterns := slices.Concat(p.Patterns(auth.Admin), p.Patterns(auth.Moderate))
	patterns = slices.DeleteFunc(patterns, func(pattern auth.Pattern) bool { return room != "" && !pattern.Matches(room) })
	if len(patterns) == 0 {
		return diskspace.Client.Named(p.HolderName(room))
	}
	prefixes := slices.DeleteFunc(slices.Clone(patterns), func(pattern auth.Pattern) bool { return !strings.HasSuffix(string(pattern), "*") })
	if len(prefixes) == 0 {
		return diskspace.Moderator.Named(string(slices.Min(patterns)))
	}
	return diskspace.Tenant.Named(string(slices.Min(prefixes))) // "*" sorts before the characters of names, so a wider prefix is less
}

// NoteTenant calls OnTenant for each pattern by which p administers or moderates a room with others.
func (a *Authority) NoteTenant(p Principal, room string) {
	patterns := slices.Concat(p.Patterns(auth.Admin), p.Patterns(auth.Moderate))
	slices.Sort(patterns)
	patterns = slices.Compact(patterns)
	for _, pattern := range patterns {
		switch {
		case a.OnTenant == nil, pattern == AllRooms, !pattern.Matches(room):
		case string(pattern) != room:
			a.OnTenant(room, string(pattern))
		case len(patterns) > 1:
			a.OnTenant(room, fmt.Sprintf("list:%x", sha256.Sum256(fmt.Append(nil, patterns))))
		}
	}
}

// exceeds reports whether the rooms of p hold more than quota bytes of a pool. s.mu is held.
func (s *Storage) exceeds(p Principal, room string, of pool, quota int, also ...auth.Grant) bool {
	if now := time.Now(); now.Sub(s.purged) > purgeInterval {
		s.purged = now
		s.usage.purge(now)
	}
	if p.AllowsEverywhere(auth.Admin) || s.usage.total[of] <= quota {
		return false
	}
	bytes, _ := s.usage.of(tenantOf(p, room, also...), of)
	return bytes > quota
}

// CheckSettings returns an error if p may not add to the settings, invites or items of a room.
func (s *Storage) CheckSettings(p Principal, room string) error { return s.checkSettings(p, room) }

// checkSettings is CheckSettings for a write that further grants allow; see tenantOf.
func (s *Storage) checkSettings(p Principal, room string, also ...auth.Grant) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if quota := settingsQuota * s.quota; s.exceeds(p, room, settingsPool, quota, also...) && s.usage.total[settingsPool] > settingsShort*s.quota {
		return problem.Newf("registry-quota", "The registry is short of space, and the rooms of this token hold more than %d KiB of settings, invites, recording links, recent requests and records of deleted DVR video.", quota>>10)
	}
	return nil
}

// CheckMembers is CheckSettings for a room's new list of members. One that does not grow passes.
func (s *Storage) CheckMembers(p Principal, room string, members []string) error {
	if len(members) == 0 || storedSize(members) <= storedSize(lookupRoom(s.registry, room).Members) {
		return nil
	}
	return s.CheckSettings(p, room)
}

// CheckDVR is CheckSettings for a room that gets dvr, and so leaves a tombstone later. One that has
// it passes, because no quota may refuse a deletion.
func (s *Storage) CheckDVR(p Principal, room string) error {
	if lookupRoom(s.registry, room).DVR != nil {
		return nil
	}
	return s.CheckSettings(p, room)
}

// CheckNewRoom is CheckSettings for a new room. The last tenth of the limit on rooms is kept from
// a tenant that has more than half. A repeated request passes, because it stores nothing.
func (s *Storage) CheckNewRoom(p Principal, room string, request cluster.Request) error {
	if s.registry.Answered(request) {
		return nil
	}
	if err := s.CheckSettings(p, room); err != nil {
		return err
	}
	return s.checkRoomCount(p, room, max(1, s.maxRooms/10))
}

// CheckLockOfImplicit is CheckNewRoom for a change that registers an implicit room to keep callers
// out. That may use half of the places that are kept for others.
func (s *Storage) CheckLockOfImplicit(p Principal, room string) error {
	return s.checkRoomCount(p, room, s.maxRooms/20)
}

// checkRoomCount keeps the last places for rooms from a tenant that has more than half of all.
func (s *Storage) checkRoomCount(p Principal, room string, kept int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// With no place left, the caller gets the same refusal as everyone.
	if free := s.maxRooms - s.usage.registered; free <= 0 || free > kept || p.AllowsEverywhere(auth.Admin) {
		return nil
	}
	if _, rooms := s.usage.of(tenantOf(p, room), settingsPool); rooms > s.maxRooms/2 {
		return problem.Newf("registry-quota", "This token covers %d rooms. The rest of the limit of %d is kept for others.", rooms, s.maxRooms)
	}
	return nil
}

// ChargeRoomRequest counts the result that the registry keeps for a request to create a room. That
// is a copy of the room, even if it existed before. Call it after the request.
func (s *Storage) ChargeRoomRequest(room string, request cluster.Request) {
	if !s.registry.Answered(request) {
		return
	}
	result := recordOfRoom(lookupRoom(s.registry, room))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chargeResult(result, request)
}

// chargeResult counts a copy of x for the life of a request's result. s.mu is held.
func (s *Storage) chargeResult(x record, request cluster.Request) {
	if request.ID != "" {
		s.usage.put(record{recordID: recordID{resultRecord, request.ID}, room: x.room, pool: x.pool, size: x.size, purged: time.Now().Add(resultLife)})
	}
}

// Revoke stores a revocation, unless the registry is short of space and the rooms of p have too
// many of its kind.
func (s *Storage) Revoke(ctx context.Context, p Principal, request cluster.Request, r cluster.Revocation) (cluster.Revocation, error) {
	x, repeated := recordOfRevocation(r), s.registry.Answered(request)
	if x.pool == kickPool { // it looks like a kick, and kicks never cause a refusal
		x.pool = tokenPool
		defer s.trimKicks(context.WithoutCancel(ctx), p, r.Room)
	}
	s.mu.Lock()
	quota, total := s.quota, &s.usage.total
	full := !repeated && s.exceeds(p, r.Room, x.pool, quota) && total[identityPool]+total[tokenPool]+total[roomPool] > revocationsShort*quota
	if !repeated && !full {
		s.chargeResult(x, request)
	}
	s.mu.Unlock()
	if full {
		return r, problem.Newf("registry-quota", "The registry is short of space, and the rooms of this token hold more than %d KiB of revocations of this kind. Delete some. Tokens, identities and whole rooms have separate quotas.", quota>>10)
	}
	return s.registry.Revoke(ctx, request, r)
}

// TrimKicks follows a kick by p, which no quota may refuse. If the rooms of p hold twice their
// quota of kicks, it deletes the oldest ones of room tokens.
func (s *Sessions) TrimKicks(ctx context.Context, p Principal, room string) {
	s.storage.trimKicks(context.WithoutCancel(ctx), p, room) // a client must not avoid it by leaving
}

func (s *Storage) trimKicks(ctx context.Context, p Principal, room string) {
	for range maxBefore + 3 { // as many records as one kick can add
		var oldest record
		var found bool
		s.mu.Lock()
		if s.exceeds(p, room, kickPool, 2*s.quota) {
			oldest, found = s.usage.oldestKick(tenantOf(p, room))
			s.usage.remove(oldest) // a concurrent kick has to delete another
		}
		s.mu.Unlock()
		if !found {
			return
		}
		var err error
		if oldest.table == revocationRecord {
			err = s.registry.Unrevoke(ctx, cluster.Request{}, oldest.key)
		} else {
			err = s.registry.DeleteEntry(ctx, cluster.Request{}, oldest.table, oldest.key)
		}
		if err != nil && !errors.Is(err, cluster.ErrNotFound) {
			s.log.Warn("an old kick was not deleted", "room", oldest.room, "err", err)
			return
		}
	}
}
