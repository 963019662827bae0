package cluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// logBuffer collects log output and is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await waits for a warning from warnWaiting that contains all the words.
func (l *logBuffer) await(t *testing.T, words ...string) {
	t.Helper()
	defer func() { t.Log(l.String()) }()
	testwait.Eventually(t, "a warning with "+strings.Join(words, " and "), func() bool {
		return slices.ContainsFunc(strings.Split(l.String(), "\n"), func(line string) bool {
			return strings.Contains(line, "level=WARN msg=\"this node is waiting for its cluster\"") &&
				!slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) })
		})
	})
}

const shortWarnAfter = 10 * time.Millisecond

// awaitWarning runs a new node until it logs a warning that contains all the words.
func awaitWarning(t *testing.T, id *link.Identity, expect int, join []string, words ...string) {
	t.Helper()
	var text logBuffer
	log := slog.New(slog.NewTextHandler(&text, nil))
	port, err := link.ListenOn(networkOf(t), "127.0.0.1:0", id, log)
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	n, err := Open(t.Context(), Config{Node: "new", Dir: t.TempDir(), Log: log, Port: port, Join: join, Expect: expect, warnAfter: shortWarnAfter})
	if err != nil {
		t.Fatal(err)
	}
	defer closeNode(t, n)
	text.await(t, words...)
}

func withAuthority(t *testing.T, node string) *link.Identity {
	t.Helper()
	text, err := link.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	id, err := link.LoadIdentity(link.IdentityConfig{Node: node, CA: file, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// With too few nodes, the warning says how many are reachable and how many are needed.
func TestWarnsOfTooFewNodes(t *testing.T) { simulate(t, testWarnsOfTooFewNodes) }

func testWarnsOfTooFewNodes(t *testing.T) {
	nodes := newTestNodes(t, 3)
	nodes[0].start(t, joining(nodes, 3))
	awaitWarning(t, link.Plain("new"), 3, addresses(nodes), "2 of the 3 needed to bootstrap", "no node answers at "+nodes[1].address)
}

// The warning names the unreachable holder of a promise, even if it is not in
// Config.Join.
func TestWarnsOfLostPromiseHolder(t *testing.T) { simulate(t, testWarnsOfLostPromiseHolder) }

func testWarnsOfLostPromiseHolder(t *testing.T) {
	s, holder := newTestNode(t, 1), newTestNode(t, 2)
	store, err := openLogStore(filepath.Join(s.dir, logFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	voter, err := store.identify(false, false)
	if err != nil {
		t.Fatal(err)
	}
	f, err := loadBootstrapState(voter, store)
	if err != nil || !f.grantPromise(greeting{Voter: "0", Address: holder.address, Asks: 1}) {
		t.Fatalf("no promise (%v)", err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	var text logBuffer
	s.start(t, joining([]*testNode{s}, 3), func(c *Config) { c.Log, c.warnAfter = slog.New(slog.NewTextHandler(&text, nil)), shortWarnAfter })
	text.await(t, "the node at "+holder.address+", which started", "no node answers at "+holder.address)
}

// One of three voters that starts alone warns that it needs another.
func TestWarnsOfNoQuorum(t *testing.T) { simulate(t, testWarnsOfNoQuorum) }

func testWarnsOfNoQuorum(t *testing.T) {
	nodes := startCluster(t, 3)
	testwait.Eventually(t, "n1 has logged all voters", func() bool { return len(nodes[0].view.voters()) == 3 })
	for _, s := range nodes {
		s.stop(t)
	}
	var text logBuffer
	nodes[0].start(t, joining(nodes, 3), func(c *Config) { c.Log, c.warnAfter = slog.New(slog.NewTextHandler(&text, nil)), shortWarnAfter })
	text.await(t, "1 of 3 voters are reachable", "no node answers at "+nodes[1].address, "no node answers at "+nodes[2].address)
}

// The first warning comes after a few seconds, and then one each minute.
func TestWarnTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&discovery{warnAfter: warnAfter}).newWarnTimer()
		warnings := 0
		for range 125 {
			time.Sleep(time.Second)
			if p.isDue() {
				warnings++
			}
		}
		if warnings != 3 {
			t.Errorf("got %d warnings in two minutes, want 3", warnings)
		}
		p.reset()
		if p.isDue() {
			t.Error("a warning is due right after reset")
		}
	})
}
