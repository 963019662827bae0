package cluster

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func asVersion2(c *Config) { c.version = 2 }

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
	if err := errors.Join(n.Backup(func(int64) io.Writer { return &backup }), Restore(dir, &backup)); err != nil {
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

func TestItemUpgradeGate(t *testing.T) { simulate(t, testItemUpgradeGate) }

func testItemUpgradeGate(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	old := others[0]
	old.stop(t)
	old.start(t, asVersion2)
	old.awaitReady(t)
	createRooms(t, old.Node, 0, 1)
	for _, s := range []*testNode{leader, others[1]} {
		mustPut(t, s.Node, Entry{Table: "t", Key: "k"})
		_, put := s.PutItem(t.Context(), Request{}, Item{Kind: SourceItem, Room: "room-000", Name: "x"})
		_, create := s.CreateRoom(t.Context(), Request{}, Room{Name: "a", RTSP: true, HLS: true})
		_, update := s.UpdateRoom(t.Context(), Request{}, Room{Name: "room-000", RTSP: true}, 0)
		_, latency := s.CreateRoom(t.Context(), Request{}, Room{Name: "b", Latency: "smooth"})
		for i, err := range []error{put, create, update, latency} {
			if !errors.Is(err, ErrUpgrade) || !strings.HasSuffix(err.Error(), " "+old.name) {
				t.Errorf("%s, write %d: got %v, want ErrUpgrade naming %s", s.name, i, err, old.name)
			}
		}
		if !s.Upgraded() || s.minPeerVersion() != 2 {
			t.Errorf("%s does not work as version 2", s.name)
		}
	}
	old.stop(t)
	old.start(t)
	testwait.Eventually(t, "upgraded", func() bool { return len(outdated(leader.Members(), itemVersion)) == 0 })
	old.stop(t)
	mustPutItem(t, leader.Node, "room-000", "x")

	old.start(t, joining(nodes, 3), asVersion2)
	time.Sleep(5 * time.Second)
	_, err := old.UpdateRoom(t.Context(), Request{}, Room{Name: "room-000"}, 0)
	if items := old.Items(SourceItem, ""); !errors.Is(err, ErrUpgrade) || len(items) > 0 {
		t.Errorf("after a downgrade: got %v and %+v, want ErrUpgrade and no items", err, items)
	}
}

func TestVersion4UpgradeGate(t *testing.T) { simulate(t, testVersion4UpgradeGate) }

func testVersion4UpgradeGate(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	old := others[0]
	old.stop(t)
	old.start(t, func(c *Config) { c.version = 3 })
	old.awaitReady(t)
	createRooms(t, old.Node, 0, 1)
	wantWrites := func(want error, version int) {
		t.Helper()
		mix := &Mix{Name: "mix", Holder: "ann"}
		_, put := leader.PutItem(t.Context(), Request{}, Item{Kind: SourceItem, Room: "room-000", Name: "x", Version: 4})
		_, create := leader.CreateRoom(t.Context(), Request{}, Room{Name: "a", Mix: mix})
		_, update := leader.UpdateRoom(t.Context(), Request{}, Room{Name: "room-000", Mix: mix}, 0)
		_, share := leader.PutEntry(t.Context(), Request{}, Entry{Table: shareTable, Key: "x"})
		for i, err := range []error{put, create, update, share} {
			if !errors.Is(err, want) {
				t.Errorf("write %d: got %v, want %v", i, err, want)
			}
		}
		mustPutItem(t, leader.Node, "room-000", "y")
		if got := leader.minPeerVersion(); got != version {
			t.Errorf("got data of version %d, want %d", got, version)
		}
	}
	wantWrites(ErrUpgrade, 3)
	old.stop(t)
	old.start(t)
	testwait.Eventually(t, "upgraded", func() bool { return len(outdated(leader.Members(), creatorVersion)) == 0 })
	wantWrites(nil, 4)
}

func TestLinkUpgradeGate(t *testing.T) { simulate(t, testLinkUpgradeGate) }

func testLinkUpgradeGate(t *testing.T) {
	leader, others := leaderOf(t, startCluster(t, 3))
	old, link := others[0], Entry{Table: linkTable, Key: "x"}
	old.stop(t)
	old.start(t, func(c *Config) { c.version = 4 })
	old.awaitReady(t)
	if _, err := leader.PutEntry(t.Context(), Request{}, link); !errors.Is(err, ErrUpgrade) {
		t.Errorf("got %v, want ErrUpgrade", err)
	}
	old.stop(t)
	old.start(t)
	testwait.Eventually(t, "upgraded", func() bool { return len(outdated(leader.Members(), changeVersion)) == 0 })
	mustPut(t, leader.Node, link)
	if got := leader.minPeerVersion(); got != changeVersion {
		t.Errorf("got data of version %d, want %d", got, changeVersion)
	}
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
