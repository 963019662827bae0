package cluster

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"go.etcd.io/bbolt"
)

const (
	maxEntryKey   = 1024
	maxEntryValue = 128 << 10 // fits maxCommand in base64

	// linkTable has the links to recordings.
	linkTable = "recording-links"
)

// Entry is a row of a replicated key-value table. Tables need not be created.
type Entry struct {
	Table    string    // 1 to 256 bytes of UTF-8, without NUL
	Key      string    // 1 to 1024 bytes of UTF-8
	Value    []byte    `json:",omitempty"` // at most 128 KiB
	Room     string    `json:",omitempty"` // if set, the entry is deleted with this room
	Expires  time.Time `json:",omitzero"`  // zero: never
	Revision uint64    `json:",omitempty"` // increases with every write; never 0 in a stored entry
}

// PutEntry creates or replaces an entry and returns it with its new revision.
// If e.Revision is not zero and is not the stored revision, it returns
// ErrConflict and the stored entry, if any. It returns ErrNotFound if e.Room is
// set and does not exist.
func (n *Node) PutEntry(ctx context.Context, req Request, e Entry) (Entry, error) {
	if err := e.validate(); err != nil {
		return Entry{}, err
	}
	if ItemKind(e.Table).Limit() > 0 {
		return Entry{}, fmt.Errorf("%w: table %s is written by PutItem", ErrInvalid, e.Table)
	}
	res, err := n.write(ctx, putEntryV5, req, e)
	if res.Entry == nil {
		return Entry{}, err
	}
	return *res.Entry, err
}

// DeleteEntry deletes an entry. It returns ErrNotFound if the entry does not
// exist or has expired.
func (n *Node) DeleteEntry(ctx context.Context, req Request, table, key string) error {
	e := Entry{Table: table, Key: key}
	if e.validate() != nil {
		return ErrNotFound
	}
	_, err := n.write(ctx, deleteEntry, req, e)
	return err
}

// Entry returns an unexpired entry from the local state.
func (n *Node) Entry(table, key string) (e Entry, ok bool) {
	n.read(func(tx *bbolt.Tx) { e, ok = get[Entry](tx.Bucket(entryBucket), entryID(table, key)) })
	if !ok || e.isExpired(time.Now()) {
		return Entry{}, false
	}
	return e, true
}

// Entries returns, in key order, up to limit unexpired entries from the local
// state whose keys start with prefix and sort after the full key after. A limit
// of 0 means all.
func (n *Node) Entries(table, prefix, after string, limit int) (list []Entry) {
	now := time.Now()
	n.read(func(tx *bbolt.Tx) {
		list = scan(tx.Bucket(entryBucket), entryID(table, prefix), entryID(table, after), limit, func(e Entry) bool { return !e.isExpired(now) })
	})
	return list
}

func (e Entry) validate() error {
	switch {
	case !isValidKey(e.Table) || !utf8.ValidString(e.Table) || strings.ContainsRune(e.Table, 0):
		return fmt.Errorf("%w: a table name must be 1 to %d bytes of UTF-8 without NUL", ErrInvalid, maxName)
	case e.Key == "" || len(e.Key) > maxEntryKey || !utf8.ValidString(e.Key):
		return fmt.Errorf("%w: a key must be 1 to %d bytes of UTF-8", ErrInvalid, maxEntryKey)
	case len(e.Value) > maxEntryValue:
		return fmt.Errorf("%w: the value has %d bytes, the limit is %d", ErrInvalid, len(e.Value), maxEntryValue)
	}
	return nil
}

func (e Entry) isExpired(now time.Time) bool { return !e.Expires.IsZero() && !now.Before(e.Expires) }

// entryID returns the key of an entry in entryBucket.
func entryID(table, key string) string { return table + "\x00" + key }

// roomEntryKey returns the key of an entry in roomEntryBucket.
func roomEntryKey(room, id string) []byte { return append(packText(nil, room), id...) }

func (t *txn) putEntry(e Entry) result {
	if e.validate() != nil {
		return refused(invalid)
	}
	if e.Room != "" && t.tx.Bucket(roomBucket).Get([]byte(e.Room)) == nil {
		return refused(notFound)
	}
	id := entryID(e.Table, e.Key)
	old, ok := get[Entry](t.tx.Bucket(entryBucket), id)
	switch {
	case e.Revision == 0:
	case !ok || old.isExpired(t.time()):
		return refused(conflict)
	case e.Revision != old.Revision:
		return result{Code: conflict, Entry: &old}
	}
	if ok {
		t.unindexEntry(id, old)
	}
	e.Revision = t.index
	t.recordErr(put(t.tx.Bucket(entryBucket), id, e))
	if e.Room != "" {
		t.recordErr(t.tx.Bucket(roomEntryBucket).Put(roomEntryKey(e.Room, id), []byte{}))
	}
	if !e.Expires.IsZero() {
		t.recordErr(t.expireAt(e.Expires.Add(expirySlack), entryExpires, id))
	}
	t.emit(Change{Kind: EntryPut, Entry: &e})
	return result{Entry: &e}
}

func (t *txn) deleteEntry(e Entry) result {
	id := entryID(e.Table, e.Key)
	if old, ok := get[Entry](t.tx.Bucket(entryBucket), id); !ok || old.isExpired(t.time()) {
		return refused(notFound)
	}
	t.dropEntry(id)
	return result{}
}

func (t *txn) dropEntry(id string) {
	if e, ok := get[Entry](t.tx.Bucket(entryBucket), id); ok {
		t.recordErr(t.tx.Bucket(entryBucket).Delete([]byte(id)))
		t.unindexEntry(id, e)
		t.emit(Change{Kind: EntryDeleted, Entry: &e})
	}
}

func (t *txn) unindexEntry(id string, e Entry) {
	if e.Room != "" {
		t.recordErr(t.tx.Bucket(roomEntryBucket).Delete(roomEntryKey(e.Room, id)))
	}
	if !e.Expires.IsZero() {
		t.recordErr(t.cancelExpiry(e.Expires.Add(expirySlack), entryExpires, id))
	}
}

func (t *txn) dropRoomEntries(room string) {
	var ids []string // collected first, because deleting invalidates the cursor
	prefix := roomEntryKey(room, "")
	c := t.tx.Bucket(roomEntryBucket).Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = c.Next() {
		ids = append(ids, string(k[len(prefix):]))
	}
	for _, id := range ids {
		t.dropEntry(id)
	}
}
