package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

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
