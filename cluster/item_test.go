package cluster

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

func mustPutItem(t *testing.T, n *Node, room, name string) Item {
	t.Helper()
	item, err := n.PutItem(t.Context(), Request{}, Item{Kind: SourceItem, Room: room, Name: name, Value: []byte{0, 0xff}})
	if err != nil {
		t.Fatal(err)
	}
	return item
}

func TestItems(t *testing.T) {
	t.Parallel()
	var deleted []Item
	n := open(t, t.TempDir(), func(cfg *Config) {
		cfg.OnChange = func(c Change) {
			if item, ok := c.Item(); ok && c.Kind == EntryDeleted {
				deleted = append(deleted, item)
			}
		}
	})
	for _, name := range []string{"a", "ab"} {
		if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	want := []Item{mustPutItem(t, n, "a", "x"), mustPutItem(t, n, "a", "y"), mustPutItem(t, n, "ab", "x")}
	if got := n.Items(SourceItem, "a"); !reflect.DeepEqual(got, want[:2]) || len(n.Items(DestinationItem, "")) > 0 {
		t.Errorf("got %+v, want %+v and no other kind", got, want[:2])
	}
	for _, c := range []struct {
		item Item
		want error
	}{
		{Item{Kind: SourceItem, Room: "missing", Name: "x"}, ErrNotFound},
		{Item{Kind: SourceItem, Room: "a", Name: "x", Revision: 1}, ErrConflict},
		{Item{Kind: SourceItem, Name: "x"}, ErrInvalid},
		{Item{Kind: SourceItem, Room: "a", Name: "\xff"}, ErrInvalid},
		{Item{Kind: "other", Room: "a", Name: "x"}, ErrInvalid},
	} {
		if _, err := n.PutItem(t.Context(), Request{}, c.item); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v, want %v", c.item, err, c.want)
		}
	}
	if _, err := n.PutEntry(t.Context(), Request{}, want[0].entry()); !errors.Is(err, ErrInvalid) {
		t.Errorf("an item as an entry: got %v, want ErrInvalid", err)
	}

	var backup bytes.Buffer
	dir := t.TempDir()
	if err := errors.Join(n.Backup(func(int64) io.Writer { return &backup }), restore(dir, &backup)); err != nil {
		t.Fatal(err)
	}
	if got := open(t, dir).Items(SourceItem, ""); !reflect.DeepEqual(got, want) {
		t.Errorf("restored %+v, want %+v", got, want)
	}

	if err := errors.Join(n.DeleteItem(t.Context(), Request{}, SourceItem, "a", "x"), n.DeleteRoom(t.Context(), Request{}, "a", 0)); err != nil {
		t.Fatal(err)
	}
	if left := n.Items(SourceItem, ""); !reflect.DeepEqual(deleted, want[:2]) || !reflect.DeepEqual(left, want[2:]) {
		t.Errorf("deleted %+v and kept %+v, want only the item of the other room kept", deleted, left)
	}
}

func TestItemLimit(t *testing.T) { simulate(t, testItemLimit) }

func testItemLimit(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, _ := leaderOf(t, nodes)
	createRooms(t, leader.Node, 0, 2)
	var stored atomic.Int64
	var writing sync.WaitGroup
	for i := range 30 {
		writing.Go(func() {
			_, err := nodes[i%3].PutItem(t.Context(), Request{}, Item{Kind: SourceItem, Room: "room-000", Name: strconv.Itoa(i)})
			if err == nil {
				stored.Add(1)
			} else if !errors.Is(err, ErrLimit) {
				t.Errorf("got %v, want ErrLimit", err)
			}
		})
	}
	writing.Wait()
	items := leader.Items(SourceItem, "room-000")
	if len(items) != 16 || stored.Load() != 16 {
		t.Fatalf("got %d items from %d writes, want 16", len(items), stored.Load())
	}
	mustPutItem(t, leader.Node, "room-000", items[0].Name)
	mustPutItem(t, leader.Node, "room-001", "x")
}

// The log order decides a race between an old node's join and the first item.
func TestItemUpgradeRace(t *testing.T) {
	t.Parallel()
	bodies := map[kind]any{joinNode: Member{Node: "old", Voter: "v", Version: 2}, putItem: Item{Kind: SourceItem, Room: "a", Name: "x"}}
	for first, second := range map[kind]kind{joinNode: putItem, putItem: joinNode} {
		got := applied(t, newMachine(t, nil), entry(t, 1, 0, createRoomV2, Request{}, roomBody{Room: Room{Name: "a"}}),
			entry(t, 2, 0, first, Request{}, bodies[first]), entry(t, 3, 0, second, Request{}, bodies[second]))
		if got[1].Code != done || got[2].Code != upgrade {
			t.Errorf("kind %d first: got %+v, want the second refused", first, got)
		}
	}
}

// Version 2 accepts schemas up to 3, and log entry types with the flag 0x80.
func TestItemFormats(t *testing.T) {
	t.Parallel()
	m := newMachine(t, nil)
	for i, k := range []kind{createRoomV2, updateRoomV3, updateRoomV2, updateRoomV4, updateRoomV3} {
		l := entry(t, uint64(i+1), 0, k, Request{}, roomBody{Room: Room{Name: "a"}})
		applied(t, m, l)
		stored := encodeEntry(l)
		decoded, err := decodeEntry(l.Index, stored)
		if readable := raft.LogType(stored[12]&^0x80) <= raft.LogConfiguration; readable == (k >= updateRoomV3) || err != nil || decoded.Type != l.Type {
			t.Errorf("kind %d: got type %#x, decoded as %v, %v", k, stored[12], decoded.Type, err)
		}
		(&Node{machine: m}).read(func(tx *bbolt.Tx) {
			if got, want := getUint(tx, schemaKey), []uint64{3, 4, 4, 5, 5}[i]; got != want {
				t.Errorf("kind %d: got schema %d, want %d", k, got, want)
			}
		})
	}
}
