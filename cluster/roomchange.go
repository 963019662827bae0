package cluster

import "context"

// ChangeRoom changes a room and puts entries, in one atomic write. It creates after if before has
// revision 0, deletes before if after is nil, and otherwise replaces before with after. The errors
// are those of CreateRoom, DeleteRoom and UpdateRoom for the revision of before.
// The entries must have no Room or Revision, and be no items.
func (n *Node) ChangeRoom(ctx context.Context, req Request, before Room, after *Room, entries []Entry) (Room, error) {
	body := roomChangeBody{roomBody{Room{Name: before.Name}, before.Revision}, entries}
	k := deleteRoomV5
	switch {
	case after == nil:
	case before.Revision == 0:
		k, body.Room = createRoomV5, *after
	default:
		k, body.Room = updateRoomV5, *after
	}
	return n.writeRoom(ctx, k, req, body)
}

type roomChangeBody struct {
	roomBody
	Entries []Entry
}

// changeRoom applies a command of ChangeRoom.
func (t *txn) changeRoom(k kind, b roomChangeBody) (r result) {
	for _, e := range b.Entries { // no put may fail after the room has changed
		if e.validate() != nil || e.Room != "" || e.Revision != 0 || ItemKind(e.Table).Limit() > 0 {
			return refused(invalid)
		}
	}
	switch k {
	case createRoomV5:
		r = t.createRoom(b.roomBody)
	case updateRoomV5:
		r = t.updateRoom(b.roomBody)
	default:
		r = t.deleteRoom(nameBody{b.Room.Name, b.IfRevision})
	}
	if r.Code == done {
		for _, e := range b.Entries {
			t.putEntry(e)
		}
	}
	return r
}
