package cluster

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestChangeRoom(t *testing.T) { simulate(t, testChangeRoom) }

func testChangeRoom(t *testing.T) {
	leader, others := leaderOf(t, startCluster(t, 3))
	old := others[0]
	old.stop(t)
	old.start(t, func(c *Config) { c.version = creatorVersion })
	old.awaitReady(t)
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
	change(ErrUpgrade, room, &room, named("too early"))
	old.stop(t)
	old.start(t)
	testwait.Eventually(t, "upgraded", func() bool { return len(outdated(leader.Members(), changeVersion)) == 0 })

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
