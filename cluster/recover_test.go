package cluster

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"
)

func TestRecover(t *testing.T) { simulate(t, testRecover) }

func testRecover(t *testing.T) {
	nodes := startCluster(t, 3)
	createRooms(t, nodes[0].Node, 0, 5)
	before, _ := claimWithRetry(t, nodes[1], "room")
	if err := nodes[0].Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	old := nodes[0].Status().ID
	if err := Recover(nodes[0].dir); !errors.Is(err, ErrInUse) {
		t.Errorf("while it runs: got %v, want ErrInUse", err)
	}
	for _, s := range nodes {
		s.stop(t)
	}
	if err := Recover(nodes[0].dir); err != nil {
		t.Fatal(err)
	}
	n := open(t, nodes[0].dir) // the node no longer needs a cluster port
	wantRooms(t, n, 5)
	if st := n.Status(); st.ID == old || len(st.Voters) != 1 || len(n.Members()) != 1 {
		t.Errorf("got %+v with members %+v, want a new single-node cluster", st, n.Members())
	}
	after := claim(t, n, "room", n.Self())
	other := claim(t, n, "other", n.Self())
	if after.Epoch <= before.Epoch+lostEntries || other.Epoch <= before.Epoch+lostEntries {
		t.Errorf("got epochs %d and %d, want them far above %d", after.Epoch, other.Epoch, before.Epoch)
	}
	closeNode(t, n)
	// The other nodes return with a majority of the old cluster. The recovered node
	// must ignore them.
	for _, s := range nodes {
		s.start(t, joining(nodes, 3))
	}
	for _, s := range nodes {
		s.awaitReady(t)
	}
	claimWithRetry(t, nodes[1], "late")
	if got := nodes[0].Status(); got.ID == old || len(got.Voters) != 1 {
		t.Errorf("got %+v, want it to remain a single-node cluster", got)
	}
	if _, ok := nodes[0].Owner("late"); ok {
		t.Error("the recovered node replicates the old cluster")
	}
	if err := Recover(t.TempDir()); !errors.Is(err, ErrNotFound) {
		t.Errorf("empty directory: got %v, want ErrNotFound", err)
	}
}

// A backup of a running node restores as a separate cluster.
func TestRestore(t *testing.T) {
	t.Parallel()
	n := open(t, t.TempDir())
	createRooms(t, n, 0, 5)
	before := claim(t, n, "room", n.Self())
	var backup bytes.Buffer
	var size int64
	if err := n.Backup(func(s int64) io.Writer { size = s; return &backup }); err != nil || int64(backup.Len()) != size {
		t.Fatalf("%v, %d bytes, %d were announced", err, backup.Len(), size)
	}
	createRooms(t, n, 5, 1)
	dir := filepath.Join(t.TempDir(), "registry")
	if _, err := RestoreBackup(dir, bytes.NewReader(backup.Bytes()[:backup.Len()/2])); err == nil {
		t.Error("half a backup was accepted")
	}
	if _, err := RestoreBackup(dir, &backup); err != nil {
		t.Fatal(err)
	}
	other := open(t, dir)
	wantRooms(t, other, 5)
	if other.Status().ID == n.Status().ID || len(other.Members()) != 1 {
		t.Errorf("got %+v with %+v, want another cluster", other.Status(), other.Members())
	}
	if after := claim(t, other, "room", other.Self()); after.Epoch <= before.Epoch {
		t.Errorf("got epoch %d, want more than %d", after.Epoch, before.Epoch)
	}
	closeNode(t, other)
	if _, err := RestoreBackup(dir, bytes.NewReader(nil)); !errors.Is(err, ErrConflict) {
		t.Errorf("over a registry: got %v, want ErrConflict", err)
	}
}
