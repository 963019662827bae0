package room

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func newTestReconciler(t *testing.T) *reconciler {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	n, err := node.Open(t.Context(), node.Config{ID: "n1", Dir: t.TempDir(), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	r := newReconciler(Config{
		Node: n, SFU: sfu.NewRooms(sfu.Config{}, log), Hub: events.NewHub(events.Config{}), Log: log,
		Warnings: func(cluster.Room) []string { return nil },
	})
	t.Cleanup(func() {
		r.sfu.Close()
		r.hub.Close()
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// An implicit room is registered between the check in Delete and deleteImplicit.
func TestDeleteImplicitSparesRegisteredRoom(t *testing.T) {
	r := newTestReconciler(t)
	if _, err := r.sfu.Create("demo", sfu.Settings{}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", Wait: true}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // before and after sync
		if deleted, err := r.deleteImplicit("demo"); deleted || err != nil {
			t.Errorf("got %t, %v, want it left to the registry", deleted, err)
		}
		if err := r.sync("demo"); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := r.sfu.Info("demo"); err != nil || !info.Settings.Wait {
		t.Errorf("the SFU has %+v, %v", info.Settings, err)
	}
	if err := r.node.Registry.DeleteRoom(t.Context(), cluster.Request{}, "demo", 0); err != nil {
		t.Fatal(err)
	}
	if deleted, err := r.deleteImplicit("demo"); !deleted || err != nil {
		t.Errorf("got %t, %v, want it ended", deleted, err)
	}
	if err := r.sync("demo"); err != nil {
		t.Errorf("sync of a deleted room: %v", err)
	}
}

// An implicit room is deleted after another request has registered it, but before sync.
func TestDeleteEndsRoomThatWasJustRegistered(t *testing.T) {
	r := newTestReconciler(t)
	if _, err := r.sfu.Create("demo", sfu.Settings{}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo"}); err != nil {
		t.Fatal(err)
	}
	s := &Service{node: r.node, sfu: r.sfu, reconciler: r}
	if err := s.Delete(t.Context(), Author{}, "demo", anyRevision{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Find("demo"); !errors.Is(err, sfu.ErrRoomNotFound) {
		t.Errorf("got %v, want the room to be gone", err)
	}
}

func TestSettingsReturnWhenTheLogOfAnEndedCallCloses(t *testing.T) {
	r := newTestReconciler(t)
	if _, err := r.node.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", Locked: true}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.sync("demo"), access.EndCall(t.Context(), r.node.Registry, "demo"), r.sync("demo")); err != nil {
		t.Fatal(err)
	}
	last := events.Session{Session: "s"}
	r.hub.Publish("demo", events.SessionJoined, last)
	r.hub.End("demo") // as the SFU's event does
	r.syncChanged()
	if state, _ := r.hub.State("demo"); len(state.Sessions) != 1 {
		t.Fatalf("got %+v, want the log to wait for its session", state)
	}
	r.hub.Publish("demo", events.SessionLeft, last)
	r.syncChanged()
	if state, _ := r.hub.State("demo"); !state.Locked {
		t.Errorf("got %+v, want the lock", state)
	}
}
