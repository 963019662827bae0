package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// asVersion makes a node present itself to its peers as an older one.
func asVersion(version int) func(*Config) { return func(c *Config) { c.version = version } }

// newerRoom is a room with settings that later versions have added.
type newerRoom struct {
	Room
	Sixth  bool `since:"6"`
	Nested *struct {
		Seventh int `since:"7"`
	}
}

func createNewer(t *testing.T, s *testNode, id string, room newerRoom) error {
	t.Helper()
	_, err := s.write(t.Context(), createRoomV5, Request{ID: id}, struct{ Room newerRoom }{room})
	return err
}

func TestUpgradeGate(t *testing.T) { simulate(t, testUpgradeGate) }

func testUpgradeGate(t *testing.T) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	old, follower := others[0], others[1]
	old.stop(t)
	old.start(t, asVersion(changeVersion))
	old.awaitReady(t)
	if err := createNewer(t, old, "", newerRoom{Name: "without the setting"}); err != nil {
		t.Fatal(err)
	}
	room := newerRoom{Name: "a", Sixth: true}
	wantRefused := func(s *testNode) {
		t.Helper()
		if err := createNewer(t, s, "create", room); !errors.Is(err, ErrUpgrade) || !strings.HasSuffix(err.Error(), " "+old.name) {
			t.Errorf("%s: got %v, want ErrUpgrade naming %s", s.name, err, old.name)
		}
		if got := s.minPeerVersion(); got != changeVersion {
			t.Errorf("%s has data of version %d, want %d", s.name, got, changeVersion)
		}
	}
	wantRefused(leader)
	old.stop(t)
	testwait.Eventually(t, "the old node is dead", func() bool { m, _ := follower.machine.member(old.name); return m.State == Dead })
	wantRefused(follower)

	old.start(t)
	testwait.Eventually(t, "upgraded", func() bool { return len(outdated(follower.Members(), statedVersion)) == 0 })
	if err := createNewer(t, follower, "create", room); err != nil || follower.minPeerVersion() != statedVersion {
		t.Errorf("retry after the upgrade: got %v and data of version %d", err, follower.minPeerVersion())
	}
}

func TestOldNodeStaysOut(t *testing.T) {
	for version, room := range map[int]newerRoom{oldestPeerVersion - 1: {Name: "a"}, changeVersion: {Name: "a", Sixth: true}} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			simulate(t, func(t *testing.T) { testOldNodeStaysOut(t, version, room) })
		})
	}
}

func testOldNodeStaysOut(t *testing.T, version int, room newerRoom) {
	nodes := startCluster(t, 3)
	leader, others := leaderOf(t, nodes)
	downgraded, newcomer := others[0], newTestNode(t, 4)
	downgraded.stop(t)
	if err := createNewer(t, leader, "", room); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*testNode{downgraded, newcomer} {
		s.start(t, joining(nodes, 3), asVersion(version))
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
		if _, ok := s.Room("a"); !ok {
			t.Errorf("%s lacks the room after its upgrade", s.name)
		}
	}
}

func TestCommandStatesItsVersion(t *testing.T) {
	t.Parallel()
	seventh := newerRoom{Sixth: true}
	if err := json.Unmarshal([]byte(`{"Nested":{"Seventh":1}}`), &seventh); err != nil {
		t.Fatal(err)
	}
	for want, room := range map[int]newerRoom{5: {Title: "a"}, 6: {Sixth: true}, 7: seventh} {
		l := entry(t, 1, 0, createRoomV5, Request{ID: "a"}, struct{ Rooms []newerRoom }{[]newerRoom{{}, room}})
		stored := encodeEntry(l)
		decoded, err := decodeEntry(1, stored)
		if got := gatedVersion(&decoded); err != nil || got != want || decoded.Type != raft.LogCommand {
			t.Errorf("got version %d, type %v and %v, want version %d", got, decoded.Type, err, want)
		}
		// Version 5 accepts the first format of a command, and the flags 0xf0 in the type.
		if isReadable := l.Data[0] == commandFormat && raft.LogType(stored[12]&^0xf0) <= raft.LogConfiguration; isReadable != (want == 5) {
			t.Errorf("version %d: got the format %d and the type %#x", want, l.Data[0], stored[12])
		}
	}
}

func TestLogOfANewerVersionIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := open(t, dir, asVersion(commandVersion+1))
	newer := command{stated: commandVersion + 1, kind: createRoomV5, body: []byte(`{"Room":{"Name":"a"}}`)}
	if res, err := n.propose(t.Context(), newer.encode()); err != nil || res.Code != done {
		t.Fatalf("got %+v and %v, want the room", res, err)
	}
	closeNode(t, n)
	if _, err := Open(t.Context(), Config{Node: "n1", Dir: dir, Log: n.log}); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", err)
	}
}

// A stored type gets new fields only with the tag since, which neededVersion reads.
func TestNewFieldsStateTheirVersion(t *testing.T) {
	t.Parallel()
	for stored, want := range map[reflect.Type]int{
		reflect.TypeFor[Room](): 32, reflect.TypeFor[DVR](): 4, reflect.TypeFor[Mix](): 5, reflect.TypeFor[Revocation](): 6,
		reflect.TypeFor[Key](): 5, reflect.TypeFor[Entry](): 6, reflect.TypeFor[Item](): 5,
	} {
		untagged := 0
		for field := range stored.Fields() {
			since, err := strconv.Atoi(field.Tag.Get("since"))
			if err != nil {
				untagged++
			} else if since < statedVersion || since > commandVersion {
				t.Errorf("%v.%s has version %d, want %d to %d", stored, field.Name, since, statedVersion, commandVersion)
			}
		}
		if untagged != want {
			t.Errorf(`%v has %d fields without the tag since:"%d", want the %d of version 5`, stored, untagged, commandVersion, want)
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
	closeNode(t, open(t, dir, asVersion(1)))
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
