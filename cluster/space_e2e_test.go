//go:build e2e

package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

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
