package cluster

import (
	"errors"
	"testing"
)

func TestChangeRoom(t *testing.T) { simulate(t, testChangeRoom) }

func testChangeRoom(t *testing.T) {
	leader, others := leaderOf(t, startCluster(t, 3))
	change := func(want error, before Room, after *Room, e Entry) Room {
		t.Helper()
		stored, err := others[1].ChangeRoom(t.Context(), Request{}, before, after, []Entry{e})
		if _, isPut := others[1].Entry(e.Table, e.Key); !errors.Is(err, want) || isPut != (want == nil) {
			t.Fatalf("%s: got %v and entry=%t, want %v, and the entry only after a success", e.Key, err, isPut, want)
		}
		return stored
	}
	named := func(key string) Entry { return Entry{Table: "t", Key: key} }
	room := Room{Name: "a"}
	created := change(nil, room, &room, named("create"))
	change(ErrExists, room, &room, named("create again"))
	updated := change(nil, created, &Room{Name: "a", Locked: true}, named("update"))
	change(ErrConflict, created, &room, named("outdated update"))
	change(ErrConflict, created, nil, named("outdated deletion"))
	change(ErrInvalid, updated, nil, Entry{Table: "t", Key: "of the room", Room: "a"})
	change(nil, updated, nil, named("delete"))
	if _, exists := leader.Room("a"); exists || leader.minPeerVersion() != changeVersion {
		t.Errorf("got room=%t and data of version %d, want none and %d", exists, leader.minPeerVersion(), changeVersion)
	}
}
