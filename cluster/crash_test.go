package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const crashDir = "SLUICE_TEST_CRASH_DIR"

// ackedWrite is one line of the child's output: a write that returned.
type ackedWrite struct {
	Request  string
	Kind     kind
	Room     string
	Revision uint64
}

const crashWriters = 8

// TestCrashChild is the process that runAndKill kills. It writes forever and prints
// every acknowledged write.
func TestCrashChild(t *testing.T) {
	dir := os.Getenv(crashDir)
	if dir == "" {
		return // not running as the child
	}
	n, err := Open(t.Context(), Config{Node: "n1", Dir: dir, Log: slog.New(slog.DiscardHandler), tune: func(r *raft.Config) {
		r.SnapshotThreshold, r.SnapshotInterval, r.TrailingLogs = 64, 5*time.Millisecond, 32
	}})
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	out := json.NewEncoder(os.Stdout)
	var writers sync.WaitGroup
	for w := range crashWriters {
		writers.Go(func() {
			for i := 0; ; i++ {
				a := ackedWrite{Request: fmt.Sprintf("%d-%d-%d", os.Getpid(), w, i), Room: fmt.Sprintf("%d-%d-%d", os.Getpid(), w, i/2), Kind: createRoom}
				if i%2 == 1 { // every room is changed once
					a.Kind = updateRoom
				}
				res, err := n.write(t.Context(), a.Kind, Request{ID: a.Request}, roomBody{Room: Room{Name: a.Room, MaxViewers: i}})
				if err != nil {
					t.Error(err)
					return
				}
				a.Revision = res.Room.Revision
				mu.Lock()
				err = out.Encode(a)
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	writers.Wait()
}

// runAndKill runs the child, kills it once it has acknowledged after writes, and
// returns all the writes that it acknowledged.
func runAndKill(t *testing.T, dir string, after int) []ackedWrite {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestCrashChild$")
	cmd.Env = append(os.Environ(), crashDir+"="+dir)
	cmd.Stderr = t.Output()
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var acked []ackedWrite
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		var a ackedWrite
		if err := json.Unmarshal(lines.Bytes(), &a); err != nil {
			if len(acked) == 0 {
				t.Log(lines.Text())
			}
			continue // the last line may be half a line
		}
		acked = append(acked, a)
		if len(acked) == after {
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
		}
	}
	_ = cmd.Wait() // it was killed
	if len(acked) < after {
		t.Fatalf("the child exited after %d writes", len(acked))
	}
	return acked
}

func TestKilledNodeKeepsAcknowledgedWrites(t *testing.T) {
	dir := t.TempDir()
	rounds := testwait.Size(5, 50)
	rnd := rand.New(rand.NewPCG(1, 0))
	var all []ackedWrite
	for kill := range rounds {
		all = append(all, runAndKill(t, dir, 1+rnd.IntN(400))...)
		n := open(t, dir)
		checkAcknowledged(t, n, all, kill+1)
		closeNode(t, n)
	}
	t.Logf("%d kills, %d acknowledged writes", rounds, len(all))
}

func checkAcknowledged(t *testing.T, n *Node, all []ackedWrite, kills int) {
	t.Helper()
	rooms := map[string]Room{}
	for _, r := range n.Rooms("", 0) {
		rooms[r.Name] = r
	}
	var last uint64
	latest := map[string]uint64{}
	for _, a := range all {
		last = max(last, a.Revision)
		latest[a.Room] = max(latest[a.Room], a.Revision)
	}
	for name, revision := range latest {
		if r, ok := rooms[name]; !ok || r.Revision < revision {
			t.Errorf("room %s: got %+v %t, want it at revision %d or later", name, r, ok, revision)
		}
	}
	// One command stores both a room and its request's result, so a retry returns the
	// first result even if that was never acknowledged.
	unacked := 0
	for name, r := range rooms {
		if latest[name] != 0 {
			continue
		}
		unacked++
		id := name[:strings.LastIndex(name, "-")]
		i := r.MaxViewers
		k := createRoom
		if i%2 == 1 {
			k = updateRoom
		}
		res, err := n.write(t.Context(), k, Request{ID: fmt.Sprintf("%s-%d", id, i)}, roomBody{Room: Room{Name: name}})
		if err != nil || res.Room.Revision != r.Revision {
			t.Errorf("room %s: retry got %+v, %v, want revision %d", name, res.Room, err, r.Revision)
		}
	}
	for _, a := range all[max(0, len(all)-20):] {
		res, err := n.write(t.Context(), a.Kind, Request{ID: a.Request}, roomBody{Room: Room{Name: a.Room}})
		if err != nil || res.Room.Revision != a.Revision {
			t.Errorf("retry of request %s: got %+v, %v, want revision %d", a.Request, res.Room, err, a.Revision)
		}
	}
	if most := crashWriters * kills; unacked > most {
		t.Errorf("got %d unacknowledged rooms, want at most %d: one for each writer and kill", unacked, most)
	}
	next, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "next"})
	if err != nil || next.Revision <= last {
		t.Errorf("the next revision is %d (%v), want it after %d", next.Revision, err, last)
	}
	if err := n.DeleteRoom(context.WithoutCancel(t.Context()), Request{}, "next", 0); err != nil && !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	if !slices.IsSortedFunc(n.Rooms("", 0), func(a, b Room) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the rooms are not in order")
	}
}
