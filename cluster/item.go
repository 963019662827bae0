package cluster

import (
	"context"
	"fmt"
	"strings"
)

// ItemKind is a kind of Item. Its value names the table that holds the items.
type ItemKind string

// Kinds of items.
const (
	StreamKeyItem   ItemKind = "item/stream-key"
	SourceItem      ItemKind = "item/source"
	DestinationItem ItemKind = "item/destination"
)

// Limit returns how many items of the kind a room can have, or 0 for an unknown kind.
func (k ItemKind) Limit() int {
	// Every node applies these limits to the log, so a change needs a new command version.
	switch k {
	case StreamKeyItem:
		return 100
	case SourceItem:
		return 16
	case DestinationItem:
		return 8
	default:
		return 0
	}
}

// Item is a named value that belongs to a created room and is deleted with it. It is not
// part of Room, so it may hold secrets.
type Item struct {
	Kind     ItemKind
	Room     string
	Name     string // 1 to 256 bytes of UTF-8
	Value    []byte `json:",omitempty"` // at most 128 KiB
	Revision uint64 `json:",omitempty"` // as in Entry
}

// PutItem creates or replaces an item and returns it with its new revision. It returns
// ErrNotFound if the room does not exist, and ErrLimit if a new item exceeds the limit of its
// kind. If item.Revision is not zero
// and is not the stored revision, it returns ErrConflict and the stored item, if any.
func (n *Node) PutItem(ctx context.Context, req Request, item Item) (Item, error) {
	if err := item.validate(); err != nil {
		return Item{}, err
	}
	res, err := n.write(ctx, putItemV4, req, item)
	if res.Entry == nil {
		return Item{}, err
	}
	return res.Entry.item(), err
}

// DeleteItem deletes an item. It returns ErrNotFound if the item does not exist.
func (n *Node) DeleteItem(ctx context.Context, req Request, k ItemKind, room, name string) error {
	return n.DeleteEntry(ctx, req, string(k), itemKey(room, name))
}

// Item returns an item from the local state.
func (n *Node) Item(k ItemKind, room, name string) (Item, bool) {
	e, ok := n.Entry(string(k), itemKey(room, name))
	return e.item(), ok
}

// Items returns a room's items of one kind from the local state, or those of all rooms if
// room is empty. They are sorted by room and name.
func (n *Node) Items(k ItemKind, room string) []Item {
	prefix := ""
	if room != "" {
		prefix = itemKey(room, "")
	}
	entries := n.Entries(string(k), prefix, "", 0)
	items := make([]Item, len(entries))
	for i, e := range entries {
		items[i] = e.item()
	}
	return items
}

// Item returns the item that an EntryPut or EntryDeleted is about, and false for any other change.
func (c Change) Item() (Item, bool) {
	if c.Entry == nil || ItemKind(c.Entry.Table).Limit() == 0 {
		return Item{}, false
	}
	return c.Entry.item(), true
}

func itemKey(room, name string) string { return room + "\x00" + name }

func (i Item) entry() Entry {
	return Entry{Table: string(i.Kind), Key: itemKey(i.Room, i.Name), Value: i.Value, Room: i.Room, Revision: i.Revision}
}

func (e Entry) item() Item {
	room, name, _ := strings.Cut(e.Key, "\x00")
	return Item{Kind: ItemKind(e.Table), Room: room, Name: name, Value: e.Value, Revision: e.Revision}
}

func (i Item) validate() error {
	switch {
	case i.Kind.Limit() == 0:
		return fmt.Errorf("%w: unknown kind of item %q", ErrInvalid, i.Kind)
	case !isValidKey(i.Room) || !isValidKey(i.Name) || strings.ContainsRune(i.Room+i.Name, 0):
		return fmt.Errorf("%w: the room and the name of an item must be 1 to %d bytes without NUL", ErrInvalid, maxName)
	}
	return i.entry().validate()
}

func (t *txn) putItem(i Item) result {
	if i.validate() != nil {
		return refused(invalid)
	}
	e := i.entry()
	others := scan(t.tx.Bucket(entryBucket), entryID(e.Table, itemKey(i.Room, "")), "", 0, func(other Entry) bool { return other.Key != e.Key })
	if len(others) >= i.Kind.Limit() {
		return refused(overLimit)
	}
	return t.putEntry(e)
}
