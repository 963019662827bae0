package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// After another program has filled the disk, no caller uses up the space for moderation.
func TestFullDiskLeavesSpaceForModeration(t *testing.T) {
	pad := strings.Repeat("x", 40<<10)
	putIn := func(table string) func(*testing.T, *Node, string) error {
		return func(t *testing.T, n *Node, key string) error {
			t.Helper()
			_, err := n.PutEntry(t.Context(), Request{}, Entry{Table: table, Key: key, Value: []byte(pad)})
			return err
		}
	}
	for name, write := range map[string]func(*testing.T, *Node, string) error{
		"calls":   putIn("calls"),
		"invites": putIn("invite"),
		"settings": func(t *testing.T, n *Node, key string) error {
			t.Helper()
			_, err := n.UpdateRoom(t.Context(), Request{}, Room{Name: "demo", PasswordHash: key + pad}, 0)
			return err
		},
		"locks with large settings": func(t *testing.T, n *Node, key string) error {
			t.Helper()
			// A missing room is refused only after its command has been logged.
			if _, err := n.UpdateRoom(t.Context(), Request{}, Room{Name: key, Locked: true, PasswordHash: pad}, 0); !errors.Is(err, ErrNotFound) {
				return err
			}
			return nil
		},
		"rooms": func(t *testing.T, n *Node, key string) error {
			t.Helper()
			_, err := n.CreateRoom(t.Context(), Request{}, Room{Name: key, PasswordHash: pad})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := testenv.SmallDisk(t, "16m")
			n, err := Open(t.Context(), Config{Node: "n1", Dir: filepath.Join(dir, "registry"), Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer closeNode(t, n)
			if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "demo"}); err != nil {
				t.Fatal(err)
			}
			filler := filepath.Join(dir, "filler")
			if os.WriteFile(filler, make([]byte, 16<<20), 0o600) == nil {
				t.Fatal("the disk is not full")
			}
			defer func() { _ = os.Remove(filler) }()
			for i := 0; err == nil; i++ {
				err = write(t, n, fmt.Sprint("key", i))
			}
			if !errors.Is(err, ErrNoLeader) {
				t.Fatalf("got %v, want %v", err, ErrNoLeader)
			}
			_, lock := n.UpdateRoom(t.Context(), Request{}, Room{Name: "demo", Locked: true}, 0)
			_, lockImplicit := n.CreateRoom(t.Context(), Request{}, Room{Name: "implicit", Locked: true})
			if err := errors.Join(lock, lockImplicit, putIn("removal")(t, n, "mallory")); err != nil {
				t.Error(err)
			}
		})
	}
}

// fillDisk takes all free space of a disk of 16 MiB, and returns a function that frees it.
func fillDisk(t *testing.T, dir string) (free func()) {
	t.Helper()
	f, err := os.CreateTemp(dir, "filler")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, 16<<20)); err == nil {
		t.Fatal("the disk is not full")
	}
	return func() { _ = os.Remove(f.Name()) }
}

// startOnSmallDisks starts three voters that have the room "demo". The leader is the first.
func startOnSmallDisks(t *testing.T) []*testNode {
	t.Helper()
	nodes := newTestNodes(t, 3)
	for _, s := range nodes {
		s.dir = testenv.SmallDisk(t, "16m")
		s.start(t, joining(nodes, 3))
	}
	awaitVoters(t, nodes, 3)
	leader, others := leaderOf(t, nodes)
	if _, err := leader.CreateRoom(t.Context(), Request{}, Room{Name: "demo"}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(deadAfter)
	return append([]*testNode{leader}, others...)
}

// changeSettings writes 20 KiB to the room "demo" up to count times, and returns the first error.
func changeSettings(t *testing.T, n *Node, count int) (err error) {
	t.Helper()
	for i := 0; i < count && err == nil; i++ {
		_, err = n.UpdateRoom(t.Context(), Request{}, Room{Name: "demo", PasswordHash: strings.Repeat("x", 20<<10)}, 0)
	}
	return err
}

// exhaustSettings changes settings until that is refused even after new reports of the reserve.
func exhaustSettings(t *testing.T, n *Node) {
	t.Helper()
	for changeSettings(t, n, 1) == nil {
		if err := changeSettings(t, n, 1000); !errors.Is(err, ErrNoLeader) {
			t.Fatalf("got %v, want %v", err, ErrNoLeader)
		}
		time.Sleep(2 * heartbeatInterval)
	}
}

func wantRevocations(t *testing.T, n *Node) {
	t.Helper()
	for i := range 50 {
		if _, err := n.Revoke(t.Context(), Request{}, Revocation{Identity: fmt.Sprint(i, strings.Repeat("x", 200))}); err != nil {
			t.Fatalf("revocation %d at %s: %v", i, n.name, err)
		}
	}
}

// In virtual time, all writes arrive between two heartbeats.
func TestMajorityKeepsItsReserve(t *testing.T) {
	for name, c := range map[string]struct {
		full, stopped []int
		entry         int
	}{
		"through a follower with space": {full: []int{0, 1}, entry: 2},
		"through a leader with space":   {full: []int{1, 2}},
		"one is full and one is down":   {full: []int{1}, stopped: []int{2}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startOnSmallDisks(t)
				var frees []func()
				for _, i := range c.full {
					frees = append(frees, fillDisk(t, nodes[i].dir))
				}
				for _, i := range c.stopped {
					nodes[i].stop(t)
				}
				time.Sleep(2 * deadAfter)
				entry := nodes[c.entry].Node
				for range 10 {
					var clients sync.WaitGroup
					for range 16 {
						clients.Go(func() {
							if err := changeSettings(t, entry, 50); !errors.Is(err, ErrNoLeader) {
								t.Errorf("got %v, want %v", err, ErrNoLeader)
							}
						})
					}
					clients.Wait()
					time.Sleep(deadAfter)
				}
				wantRevocations(t, entry)
				for _, free := range frees {
					free()
				}
				time.Sleep(deadAfter)
				if err := changeSettings(t, entry, 1); err != nil {
					t.Errorf("with space again: %v", err)
				}
			})
		})
	}
}

func TestOneFullVoterRefusesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startOnSmallDisks(t)
		fillDisk(t, nodes[1].dir)
		for range 18 { // most of its reserve
			if err := changeSettings(t, nodes[0].Node, 10); err != nil {
				t.Fatal(err)
			}
			time.Sleep(heartbeatInterval)
		}
		for _, s := range nodes {
			if _, err := s.CreateRoom(t.Context(), Request{}, Room{Name: s.name}); err != nil {
				t.Errorf("%s: %v", s.name, err)
			}
		}
	})
}

// Clients cause these writes without a request that names them.
func TestWritesOfNodesLeaveSpaceForModeration(t *testing.T) {
	permanent := strings.Repeat("r", maxName) // long names need fewer writes
	for name, write := range map[string]func(t *testing.T, n *Node, room string) error{
		"claims and releases": func(t *testing.T, n *Node, room string) error {
			t.Helper()
			owner, err := n.Claim(t.Context(), Request{}, room, n.name, n.Self().Incarnation)
			if err == nil {
				_, err = n.Release(t.Context(), Request{}, owner)
			}
			return err
		},
		"claims of a permanent room": func(t *testing.T, n *Node, _ string) error {
			t.Helper()
			_, err := n.Claim(t.Context(), Request{}, permanent, n.name, n.Self().Incarnation)
			return err
		},
		"entries": func(t *testing.T, n *Node, room string) error {
			t.Helper()
			_, err := n.PutEntry(t.Context(), Request{}, Entry{Table: "notices", Key: room, Value: make([]byte, 1<<10)})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				dir := testenv.SmallDisk(t, "16m")
				n := open(t, dir)
				for _, room := range []string{"demo", permanent} {
					if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: room}); err != nil {
						t.Fatal(err)
					}
				}
				fillDisk(t, dir)
				exhaustSettings(t, n)
				var err error
				for i := 0; err == nil; i++ {
					err = write(t, n, fmt.Sprint(i, permanent[10:]))
				}
				wantRevocations(t, n)
				if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "temporary", Locked: true}); err != nil {
					t.Errorf("lock: %v", err)
				}
			})
		})
	}
}

func TestKnownRoomsGetOwnersOnAFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startOnSmallDisks(t)
		n, lost := nodes[0], nodes[2]
		if _, err := n.Claim(t.Context(), Request{}, "running", lost.name, lost.Self().Incarnation); err != nil {
			t.Fatal(err)
		}
		for _, s := range nodes {
			fillDisk(t, s.dir)
		}
		exhaustSettings(t, n.Node)
		lost.stop(t)
		time.Sleep(3 * deadAfter)
		for room, want := range map[string]error{"demo": nil, "running": nil, "new": ErrNoLeader} {
			if owner, err := n.Claim(t.Context(), Request{}, room, n.name, n.Self().Incarnation); !errors.Is(err, want) || err == nil && owner.Node != n.name {
				t.Errorf("%s: got %+v and %v, want %v", room, owner, err, want)
			}
		}
	})
}

func TestReserveSurvivesARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := testenv.SmallDisk(t, "16m")
		n := open(t, dir)
		if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "demo"}); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			fillDisk(t, dir)
			exhaustSettings(t, n)
			closeNode(t, n)
			n = open(t, dir)
			fillDisk(t, dir)
			wantRevocations(t, n)
		}
	})
}

// A forwarded write takes the most space, because the state also keeps its result.
func TestOneTenantLeavesSpaceToOthersInACluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startOnSmallDisks(t)
		for _, s := range nodes {
			fillDisk(t, s.dir)
		}
		exhaustSettings(t, nodes[1].Node)
		// revokeAll returns the number of revocations that a writer could store.
		revokeAll := func(s *testNode, w diskspace.Writer) (count int) {
			defer time.Sleep(2 * heartbeatInterval)
			long := strings.Repeat("x", maxName)
			for ; ; count++ {
				r := Revocation{Room: "demo", Identity: long, TokenID: long, Expires: time.Now().Add(time.Hour)}
				if _, err := s.Revoke(diskspace.WithWriter(t.Context(), w), Request{}, r); err != nil {
					return count
				}
			}
		}
		for room := 0; revokeAll(nodes[1], diskspace.Moderator.Named(fmt.Sprint("acme-", room))) > 0; {
			room++
		}
		acme := diskspace.Tenant.Named("acme-*")
		for revokeAll(nodes[1], acme) > 0 {
			continue
		}
		if got := revokeAll(nodes[2], acme); got != 0 {
			t.Errorf("through another node: got %d more revocations, want 0", got)
		}
		if got := revokeAll(nodes[2], diskspace.Tenant.Named("beta-*")); got < 30 {
			t.Errorf("another tenant: got %d revocations, want at least 30", got)
		}
	})
}
