package access

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

const (
	// recordOverhead estimates the bytes of a record's keys, indexes and copies in memory.
	recordOverhead = 256
	// purgeDelay is how long the registry keeps an expired record.
	purgeDelay = time.Hour
	// maxClockSkew is how far the clock of a node that has made a kick may be ahead.
	maxClockSkew = time.Minute
	// muteTable is the table of package mutes.
	muteTable = "mute"
	// seriesTable is the table of package dvrseries.
	seriesTable = "dvr-series"
)

// pool is a kind of registry data with a quota of its own, so that one kind never keeps a
// tenant from storing another.
type pool int

const (
	settingsPool pool = iota // rooms, their items, invites, recording links, mutes and tombstones
	identityPool             // revocations that name an identity
	tokenPool                // other revocations of one token, unless they are in kickPool
	roomPool                 // revocations of a whole room
	kickPool                 // kicks of room tokens, and removals; a guest can cause any number
	poolCount
)

// recordID names a stored record. table is that of an entry, or one of the kinds below.
type recordID struct{ table, key string }

const roomRecord, revocationRecord, resultRecord = "\x00room", "\x00revocation", "\x00result"

// record is something in the registry that belongs to a room.
type record struct {
	recordID
	room   string
	pool   pool
	size   int
	purged time.Time // zero: never
	// kicked is when a kick was made, if a moderator can make such records without limit.
	kicked time.Time
}

func storedSize(v any) int {
	text, _ := json.Marshal(v) //nolint:errchkjson // the registry has encoded it, or will refuse it
	return recordOverhead + len(text)
}

func purgeTime(expires time.Time) time.Time {
	if expires.IsZero() {
		return expires
	}
	return expires.Add(purgeDelay)
}

func recordOfRoom(r cluster.Room) record {
	return record{recordID: recordID{roomRecord, r.Name}, room: r.Name, size: storedSize(r)}
}

func recordOfRevocation(r cluster.Revocation) record {
	x := record{recordID: recordID{revocationRecord, r.ID}, room: r.Room, pool: tokenPool, size: storedSize(r), purged: purgeTime(r.Expires)}
	switch kicked := r.Expires.Add(-auth.MaxRoomLife); {
	case r.Identity != "":
		x.pool = identityPool
	case r.TokenID == "":
		x.pool = roomPool
	case r.Before.IsZero() && !r.Expires.IsZero() && time.Until(kicked) < maxClockSkew && roomTokenID.MatchString(r.TokenID):
		x.pool, x.kicked = kickPool, kicked
	}
	return x
}

// recordOfEntry returns a record without a room for the entries that are not charged.
func recordOfEntry(e cluster.Entry) record {
	x := record{recordID: recordID{e.Table, e.Key}, purged: purgeTime(e.Expires)}
	switch e.Table {
	case inviteTable, muteTable, string(cluster.StreamKeyItem), string(cluster.SourceItem), string(cluster.DestinationItem):
		x.room, x.size = e.Room, storedSize(e)
	case seriesTable: // it outlasts its room
		x.room, _, _ = strings.Cut(e.Key, "/")
		x.size = storedSize(e)
	case linkTable:
		link, _ := decodeLink(e, true)
		x.room, x.size = link.Room, storedSize(e)
	case removalTable:
		x.room, _, _ = strings.Cut(e.Key, "/")
		x.pool, x.size, x.kicked = kickPool, storedSize(e), e.Expires.Add(-removalLife)
	}
	return x
}

// usage sums records by room and pool.
type usage struct {
	rooms      map[string]*roomUsage
	total      [poolCount]int
	registered int // rooms
}

type roomUsage struct {
	records map[recordID]record
	bytes   [poolCount]int
}

// put adds or replaces a record. One without a room is the operator's, and is ignored.
func (u *usage) put(x record) {
	if x.room == "" {
		return
	}
	u.remove(x)
	if u.rooms[x.room] == nil {
		u.rooms[x.room] = &roomUsage{records: map[recordID]record{}}
	}
	u.rooms[x.room].records[x.recordID] = x
	u.count(x, 1)
}

func (u *usage) remove(x record) {
	x, known := u.find(x.room, x.recordID)
	if !known {
		return
	}
	u.count(x, -1)
	delete(u.rooms[x.room].records, x.recordID)
	if len(u.rooms[x.room].records) == 0 {
		delete(u.rooms, x.room)
	}
}

func (u *usage) find(room string, id recordID) (x record, known bool) {
	if r := u.rooms[room]; r != nil {
		x, known = r.records[id]
	}
	return x, known
}

func (u *usage) count(x record, sign int) {
	u.rooms[x.room].bytes[x.pool] += sign * x.size
	u.total[x.pool] += sign * x.size
	if x.table == roomRecord {
		u.registered += sign
	}
}

// of returns the bytes that a tenant holds in a pool, and the number of its registered rooms.
func (u *usage) of(tenant Scope, p pool) (bytes, rooms int) {
	for name, r := range u.rooms {
		if tenant.Contains(name) {
			bytes += r.bytes[p]
			if _, registered := r.records[recordID{roomRecord, name}]; registered {
				rooms++
			}
		}
	}
	return bytes, rooms
}

// oldestKick returns the record of a tenant's earliest kick.
func (u *usage) oldestKick(tenant Scope) (oldest record, found bool) {
	for name, r := range u.rooms {
		if !tenant.Contains(name) {
			continue
		}
		for _, x := range r.records {
			if !x.kicked.IsZero() && (!found || x.kicked.Before(oldest.kicked)) {
				oldest, found = x, true
			}
		}
	}
	return oldest, found
}

// purge forgets the records that the registry drops with its next writes, or has dropped.
func (u *usage) purge(now time.Time) {
	for _, r := range u.rooms {
		for _, x := range r.records {
			if !x.purged.IsZero() && now.After(x.purged) {
				u.remove(x)
			}
		}
	}
}
