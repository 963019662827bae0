package webhook

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

// backlog charges the records of one endpoint to their accounts.
type backlog struct{ pending, dead diskqueue.Ledger }

func (b *backlog) ledger(part []byte) *diskqueue.Ledger {
	if bytes.Equal(part, bucketDead) {
		return &b.dead
	}
	return &b.pending
}

// callRoomPrefix begins the names of the rooms of calls.
const callRoomPrefix = "_call."

// accountOf returns who is charged for an event. That is its room, except for the events of
// a call: each call has a new room, so they are charged to the caller.
func accountOf(e *events.Event) string {
	var call struct{ From string }
	if strings.HasPrefix(string(e.Type), "call.") && strings.HasPrefix(e.Room, callRoomPrefix) && json.Unmarshal(e.Data, &call) == nil {
		return "caller " + call.From // room names have no spaces
	}
	return e.Room
}

// accountOfBody is accountOf for an encoded event.
func accountOfBody(room string, body []byte) string {
	var e events.Event
	if !strings.HasPrefix(room, callRoomPrefix) || json.Unmarshal(body, &e) != nil {
		return room
	}
	e.Room = room
	return accountOf(&e)
}

// chargeOf returns the charge for a stored record.
func chargeOf(k key, value []byte) diskqueue.Charge {
	c := diskqueue.Charge{Account: k.room, Seq: k.seq, Size: int64(8 + len(k.room) + len(value))}
	if rest, found := bytes.CutPrefix(value, []byte(`{"by":"`)); found {
		origin, _, _ := bytes.Cut(rest, []byte(`"`))
		c.Group = string(origin)
	}
	if strings.HasPrefix(k.room, callRoomPrefix) { // other records need not be decoded
		r, _ := decodeRecord(value)
		c.Account = accountOfBody(k.room, r.Body)
	}
	return c
}
