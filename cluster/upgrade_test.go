package cluster

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// asVersion1 makes a node present itself to its peers as the previous version.
func asVersion1(c *Config) { c.version = 1 }

func TestUpgradeGate(t *testing.T) { simulate(t, testUpgradeGate) }

func testUpgradeGate(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	old, follower := others[0], others[1]
	old.stop(t)
	old.start(t, asVersion1)
	old.awaitReady(t)
	createRooms(t, old.Node, 0, 1)
	wantRefused := func(s *testNode) {
		t.Helper()
		_, put := s.PutEntry(t.Context(), Request{ID: "put"}, Entry{Table: "t", Key: "k"})
		_, public := s.CreateRoom(t.Context(), Request{}, Room{Name: "a", Public: true})
		_, guests := s.UpdateRoom(t.Context(), Request{}, Room{Name: "room-000", Guests: []string{}}, 0)
		_, proof := s.UpdateRoom(t.Context(), Request{}, Room{Name: "room-000", MemberProof: "token"}, 0)
		errs := []error{put, public, guests, proof, s.DeleteEntry(t.Context(), Request{}, "t", "k")}
		for _, room := range []Room{{Transcode: true}, {HLS: true}, {Backup: "b"}, {ProgramAudio: "b"}, {Mix: &Mix{}}} {
			room.Name = "room-000"
			_, err := s.UpdateRoom(t.Context(), Request{}, room, 0)
			errs = append(errs, err)
		}
		for i, err := range errs {
			if !errors.Is(err, ErrUpgrade) || !strings.HasSuffix(err.Error(), " "+old.name) {
				t.Errorf("%s, write %d: got %v, want ErrUpgrade naming %s", s.name, i, err, old.name)
			}
		}
		if s.Upgraded() || s.minPeerVersion() != 0 {
			t.Errorf("%s considers the cluster upgraded", s.name)
		}
	}
	wantRefused(leader)
	old.stop(t)
	testwait.Eventually(t, "the old node is dead", func() bool { m, _ := follower.machine.member(old.name); return m.State == Dead })
	wantRefused(follower)

	old.start(t)
	testwait.Eventually(t, "upgraded", follower.Upgraded)
	if _, err := follower.PutEntry(t.Context(), Request{ID: "put"}, Entry{Table: "t", Key: "k"}); err != nil {
		t.Errorf("retry after the upgrade: %v", err)
	}
}

func TestOldNodeStaysOut(t *testing.T) { simulate(t, testOldNodeStaysOut) }

func testOldNodeStaysOut(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	downgraded, newcomer := others[0], newTestNode(t, 4)
	downgraded.stop(t)
	room, err := leader.CreateRoom(t.Context(), Request{}, Room{Name: "a", Guests: []string{}})
	if err != nil || room.Guests == nil {
		t.Fatalf("got %+v, %v, want an empty list of grants", room, err)
	}
	for _, s := range []*testNode{downgraded, newcomer} {
		s.start(t, joining(nodes, 3), asVersion1)
		time.Sleep(5 * time.Second)
		if _, err := s.UpdateRoom(t.Context(), Request{}, Room{Name: "a"}, 0); !errors.Is(err, ErrUpgrade) {
			t.Errorf("%s: write: got %v, want ErrUpgrade", s.name, err)
		}
		if _, ok := s.Room("a"); ok || s.Self().Incarnation != 0 {
			t.Errorf("%s received the room (%t) or joined (%+v)", s.name, ok, s.Self())
		}
		s.stop(t)
		s.start(t, joining(nodes, 3))
		s.awaitReady(t)
		if got, _ := s.Room("a"); !reflect.DeepEqual(got, room) {
			t.Errorf("%s after its upgrade: got %+v, want %+v", s.name, got, room)
		}
	}
}

// The log order decides a race between an old node's join and a new command.
func TestUpgradeRace(t *testing.T) {
	t.Parallel()
	bodies := map[kind]any{joinNode: Member{Node: "old", Voter: "v", Version: 1}, putEntry: Entry{Table: "t", Key: "k"}}
	for first, second := range map[kind]kind{joinNode: putEntry, putEntry: joinNode} {
		got := applied(t, newMachine(t, nil), entry(t, 1, 0, first, Request{}, bodies[first]), entry(t, 2, 0, second, Request{}, bodies[second]))
		if got[0].Code != done || got[1].Code != upgrade {
			t.Errorf("kind %d first: got %+v, want the second refused", first, got)
		}
	}
}

func TestFormerNameDoesNotBlockUpgrade(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	closeNode(t, open(t, dir, asVersion1))
	mustPut(t, open(t, dir, func(c *Config) { c.Node = "renamed" }), Entry{Table: "t", Key: "k"})
}

// Version 1 accepts schemas up to 2 and log entry types up to raft.LogConfiguration.
func TestFormatsChangeOnFirstUse(t *testing.T) {
	t.Parallel()
	m := newMachine(t, nil)
	err := m.current.db.Update(func(tx *bbolt.Tx) error { // as version 1 wrote it
		return errors.Join(tx.DeleteBucket(entryBucket), tx.DeleteBucket(roomEntryBucket))
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		log      *raft.Log
		readable bool
	}{
		{entry(t, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}), true},
		{entry(t, 2, 0, putEntry, Request{}, Entry{Table: "t", Key: "k", Room: "a"}), false},
	} {
		applied(t, m, step.log)
		state := persist(t, m)
		m = newMachine(t, nil)
		if err := m.adopt(bytes.NewReader(state)); err != nil {
			t.Fatal(err)
		}
		(&Node{machine: m}).read(func(tx *bbolt.Tx) {
			schema, logType := getUint(tx, schemaKey), raft.LogType(encodeEntry(step.log)[12])
			if (schema <= 2) != step.readable || (logType <= raft.LogConfiguration) != step.readable || (m.needs.Load() == 0) != step.readable {
				t.Errorf("entry %d: got schema %d and type %d, want readable by version 1: %t", step.log.Index, schema, logType, step.readable)
			}
		})
	}
}
