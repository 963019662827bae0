package cluster

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func mustPut(t *testing.T, n *Node, e Entry) Entry {
	t.Helper()
	e, err := n.PutEntry(t.Context(), Request{}, e)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestEntryWrites(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := open(t, dir)
	first := mustPut(t, n, Entry{Table: "t", Key: "k"})
	second := mustPut(t, n, Entry{Table: "t", Key: "k", Value: make([]byte, maxEntryValue), Revision: first.Revision})
	expired := mustPut(t, n, Entry{Table: "t", Key: "expired", Expires: time.Now().Add(-time.Minute)})
	for name, tc := range map[string]struct {
		entry Entry
		want  error
	}{
		"stale revision": {first, ErrConflict},
		"expired entry":  {expired, ErrConflict},
		"missing entry":  {Entry{Table: "t", Key: "x", Revision: 1}, ErrConflict},
		"missing room":   {Entry{Table: "t", Key: "k", Room: "x"}, ErrNotFound},
		"no table":       {Entry{Key: "k"}, ErrInvalid},
		"NUL in table":   {Entry{Table: "t\x00", Key: "k"}, ErrInvalid},
		"no key":         {Entry{Table: "t"}, ErrInvalid},
		"binary key":     {Entry{Table: "t", Key: "\xff"}, ErrInvalid},
		"long key":       {Entry{Table: "t", Key: strings.Repeat("k", maxEntryKey+1)}, ErrInvalid},
		"long value":     {Entry{Table: "t", Key: "k", Value: make([]byte, maxEntryValue+1)}, ErrInvalid},
	} {
		if _, err := n.PutEntry(t.Context(), Request{}, tc.entry); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
	closeNode(t, n)
	n = open(t, dir)
	if got, _ := n.Entry("t", "k"); !reflect.DeepEqual(got, second) {
		t.Errorf("after a restart: got revision %d, want %d with its value", got.Revision, second.Revision)
	}
	if _, ok := n.Entry("t", "expired"); ok {
		t.Error("got an expired entry")
	}
	for _, want := range []error{nil, ErrNotFound} {
		if err := n.DeleteEntry(t.Context(), Request{}, "t", "k"); !errors.Is(err, want) {
			t.Errorf("delete: got %v, want %v", err, want)
		}
	}
}

func TestEntryPages(t *testing.T) {
	t.Parallel()
	n := open(t, t.TempDir())
	for _, key := range []string{"c", "b/3", "b/1", "b", "a"} {
		mustPut(t, n, Entry{Table: "t", Key: key})
	}
	mustPut(t, n, Entry{Table: "t", Key: "b/2", Expires: time.Now().Add(-time.Minute)})
	mustPut(t, n, Entry{Table: "tt", Key: "other"})
	for _, tc := range []struct {
		prefix, after string
		limit         int
		want          string
	}{
		{"", "", 0, "a b b/1 b/3 c"},
		{"b", "", 0, "b b/1 b/3"},
		{"b/", "a", 2, "b/1 b/3"},
		{"", "b/1", 1, "b/3"},
		{"b", "b/3", 0, ""},
	} {
		var keys []string
		for _, e := range n.Entries("t", tc.prefix, tc.after, tc.limit) {
			keys = append(keys, e.Key)
		}
		if got := strings.Join(keys, " "); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestEntryCleanup(t *testing.T) {
	t.Parallel()
	var deleted []string
	m := newMachine(t, func(c Change) {
		if c.Kind == EntryDeleted {
			deleted = append(deleted, c.Entry.Key)
		}
	})
	run := func(at time.Duration, k kind, body any) {
		applied(t, m, entry(t, m.applied.Load()+1, at, k, Request{}, body))
	}
	run(0, createRoom, roomBody{Room: Room{Name: "a"}})
	run(0, createRoom, roomBody{Room: Room{Name: "ab"}})
	soon := epoch.Add(time.Minute)
	run(0, putEntry, Entry{Table: "t", Key: "with-room", Room: "a", Expires: soon})
	run(0, putEntry, Entry{Table: "t", Key: "with-time", Room: "ab", Expires: soon})
	run(0, putEntry, Entry{Table: "t", Key: "replaced", Room: "a", Expires: soon})
	run(0, putEntry, Entry{Table: "t", Key: "replaced", Room: "ab"})
	run(0, deleteRoom, nameBody{Name: "a"})
	if want := []string{"with-room"}; !slices.Equal(deleted, want) {
		t.Errorf("deleted with the room: got %v, want %v", deleted, want)
	}
	run(time.Minute+expirySlack, deleteRoom, nameBody{Name: "none"})
	if want := []string{"with-room", "with-time"}; !slices.Equal(deleted, want) {
		t.Errorf("deleted after expiry: got %v, want %v", deleted, want)
	}
	if state := dump(t, m); strings.Contains(state, "with-") {
		t.Errorf("deleted entries remain in the state:\n%s", state)
	}
}
