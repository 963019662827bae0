package access

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

// callEndTable holds the time at which a moderator last ended the call, by room.
const callEndTable = "call-end"

// EndCall records that the call in a registered room has ended. That cancels its
// admissions and waiting tickets.
func EndCall(ctx context.Context, registry *cluster.Node, room string) error {
	now := time.Now().UTC().Format(time.RFC3339Nano)
	_, err := registry.PutEntry(ctx, cluster.Request{}, cluster.Entry{Table: callEndTable, Key: room, Room: room, Value: []byte(now)})
	return err
}

// CallEnded returns the time of the last EndCall for a room, or zero.
func CallEnded(registry *cluster.Node, room string) time.Time {
	entry, _ := registry.Entry(callEndTable, room)
	at, _ := time.Parse(time.RFC3339Nano, string(entry.Value)) // zero without an entry
	return at
}

// IsCallEnd reports whether a change comes from EndCall. Its Entry then names the room.
func IsCallEnd(c cluster.Change) bool {
	return c.Kind == cluster.EntryPut && c.Entry.Table == callEndTable
}
