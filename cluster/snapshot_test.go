package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

type sink struct {
	bytes.Buffer
	raft.SnapshotSink
}

func (s *sink) Write(p []byte) (int, error) { return s.Buffer.Write(p) }
func (s *sink) Close() error                { return nil }
func (s *sink) Cancel() error               { return nil }

func persist(tb testing.TB, m *machine) []byte {
	tb.Helper()
	snap, err := m.Snapshot()
	if err != nil {
		tb.Fatal(err)
	}
	defer snap.Release()
	var s sink
	if err := snap.Persist(&s); err != nil {
		tb.Fatal(err)
	}
	return s.Bytes()
}

func TestSnapshotIsPointInTime(t *testing.T) {
	m := newMachine(t, nil)
	applied(t, m, entry(t, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}))
	snap, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	want := dump(t, m)
	applied(t, m, entry(t, 2, 0, deleteRoom, Request{}, nameBody{Name: "a"}))
	var s sink
	if err := snap.Persist(&s); err != nil {
		t.Fatal(err)
	}
	var changes []Change
	other := newMachine(t, func(c Change) { changes = append(changes, c) })
	if err := other.Restore(io.NopCloser(&s.Buffer)); err != nil {
		t.Fatal(err)
	}
	if got := dump(t, other); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if len(changes) != 1 || changes[0].Kind != Reloaded || other.applied.Load() != 1 {
		t.Errorf("got %+v at %d, want one Reloaded change at 1", changes, other.applied.Load())
	}
	// A snapshot in progress keeps its file when the state is replaced.
	applied(t, other, entry(t, 3, 0, createRoom, Request{}, roomBody{Room: Room{Name: "b"}}))
	want = dump(t, other)
	if err := m.Restore(io.NopCloser(bytes.NewReader(persist(t, other)))); err != nil {
		t.Fatal(err)
	}
	snap.Release()
	if got := dump(t, m); got != want {
		t.Errorf("restored: got\n%s\nwant\n%s", got, want)
	}
}

// Entries and snapshots arrive from both raft and the feed. Those that are already
// applied change nothing.
func TestAppliedEntriesAreSkipped(t *testing.T) {
	var changes []Change
	m := newMachine(t, func(c Change) { changes = append(changes, c) })
	logs := []*raft.Log{
		entry(t, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}),
		entry(t, 2, 0, createRoom, Request{}, roomBody{Room: Room{Name: "b"}}),
		entry(t, 3, 0, createRoom, Request{}, roomBody{Room: Room{Name: "c"}}),
	}
	applied(t, m, logs[0])
	old := persist(t, m)
	m.catchUp(logs[:2])
	if _, err := m.Snapshot(); !errors.Is(err, errStateAhead) {
		t.Errorf("snapshot ahead of raft: got %v, want errStateAhead", err)
	}
	got := applied(t, m, logs...)
	if got[0].Code != stopped || got[1].Code != stopped || got[2].Room == nil {
		t.Errorf("got %+v, want a result for the last entry only", got)
	}
	want := dump(t, m)
	if err := m.Restore(io.NopCloser(bytes.NewReader(old))); err != nil {
		t.Fatal(err)
	}
	if dump(t, m) != want || len(changes) != 3 {
		t.Errorf("an old snapshot replaced the state, or a change was repeated: %+v", changes)
	}
}

func TestBadSnapshotChangesNothing(t *testing.T) {
	m := newMachine(t, nil)
	applied(t, m, entry(t, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}))
	good, want := persist(t, m), dump(t, m)
	path := m.current.db.Path()
	newer := newMachine(t, nil)
	err := newer.current.db.Update(func(tx *bbolt.Tx) error { return putUint(tx, schemaKey, schemaOf(commandVersion)+1) })
	if err != nil {
		t.Fatal(err)
	}
	lacking := newMachine(t, nil)
	if err := lacking.current.db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(keyBucket) }); err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"half":              good[:len(good)/2],
		"of zeroes":         make([]byte, len(good)),
		"of a newer schema": persist(t, newer),
		"without a bucket":  persist(t, lacking),
	} {
		if err := m.Restore(io.NopCloser(bytes.NewReader(b))); err == nil {
			t.Errorf("a snapshot %s was accepted", name)
		}
	}
	if err := m.Restore(io.NopCloser(io.MultiReader(bytes.NewReader(good), failingReader{}))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated snapshot: got %v", err)
	}
	if got := dump(t, m); got != want || m.current.db.Path() != path {
		t.Errorf("it changed: got\n%s\nwant\n%s", got, want)
	}
}

type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// Raft assumes that a skipped entry was applied, and would never deliver it again after
// a snapshot.
func TestNoSnapshotAfterSkippedEntry(t *testing.T) {
	m := newMachine(t, nil)
	applied(t, m, entry(t, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}))
	m.fault = func() error { return errors.New("no space") }
	m.stop()
	if got := applied(t, m, entry(t, 2, 0, createRoom, Request{}, roomBody{Room: Room{Name: "b"}}))[0]; got.Code != stopped {
		t.Fatalf("got %q, want %q", got.Code, stopped)
	}
	m.fault = nil
	if s, err := m.Snapshot(); err == nil {
		s.Release()
		t.Error("got a snapshot of a state that lacks an entry")
	}
}

// Commands are applied while a state is being received from another node.
func TestApplyDuringStateTransfer(t *testing.T) {
	source, m := newMachine(t, nil), newMachine(t, nil)
	create := func(i uint64) *raft.Log {
		return entry(t, i, 0, createRoom, Request{}, roomBody{Room: Room{Name: fmt.Sprint("room", i)}})
	}
	applied(t, source, create(1), create(2), create(3))
	state := persist(t, source)
	out, in := io.Pipe()
	adopted := make(chan error, 1)
	go func() { adopted <- m.adopt(out) }() // waited for below
	if _, err := in.Write(state[:1]); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { // returns at the latest when the transfer ends
		defer close(done)
		m.ApplyBatch([]*raft.Log{create(1)})
	}()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Error("a command blocked on the state transfer")
	}
	if _, err := in.Write(state[1:]); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(in.Close(), <-adopted); err != nil {
		t.Fatal(err)
	}
	<-done
	if got := m.applied.Load(); got != 3 {
		t.Errorf("applied up to %d, want 3", got)
	}
}
