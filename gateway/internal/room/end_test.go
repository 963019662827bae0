package room

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// demoRoom is the room "demo" on a node whose reconciler is notified of changes, but runs only
// when the test says so.
type demoRoom struct {
	*Service
	t *testing.T
}

func newDemoRoom(t *testing.T) demoRoom {
	t.Helper()
	r := newTestReconciler(t)
	r.node.Attach(nil, r.apply)
	return demoRoom{&Service{node: r.node, sfu: r.sfu, reconciler: r}, t}
}

func (d demoRoom) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// open creates the room in the SFU only, and returns a function that reports whether that
// room has ended.
func (d demoRoom) open() (ended func() bool) {
	first, err := d.sfu.Create("demo", sfu.Settings{})
	d.must(err)
	return func() bool {
		info, err := d.sfu.Info("demo")
		return err != nil || !info.Created.Equal(first.Created)
	}
}

func (d demoRoom) register() {
	_, err := d.node.Registry.CreateRoom(d.t.Context(), cluster.Request{}, cluster.Room{Name: "demo", Wait: true})
	d.must(err)
}

func (d demoRoom) unregister() {
	d.must(d.node.Registry.DeleteRoom(d.t.Context(), cluster.Request{}, "demo", 0))
}

func (d demoRoom) recordCallEnd() { d.must(access.EndCall(d.t.Context(), d.node.Registry, "demo")) }
func (d demoRoom) endCall()       { d.must(d.EndCall(d.t.Context(), "demo")) }
func (d demoRoom) reconcile()     { d.reconciler.syncChanged() }

func TestEndOfImplicitRoom(t *testing.T) {
	type steps []func(demoRoom)
	for name, tc := range map[string]struct {
		steps             steps
		ended, registered bool
	}{
		"registered":                     {steps{demoRoom.register}, false, true},
		"registered and deleted":         {steps{demoRoom.register, demoRoom.unregister}, true, false},
		"deleted and registered again":   {steps{demoRoom.register, demoRoom.unregister, demoRoom.register}, true, true},
		"registered and ended elsewhere": {steps{demoRoom.register, demoRoom.recordCallEnd}, true, true},
		"seen, then deleted":             {steps{demoRoom.register, demoRoom.reconcile, demoRoom.unregister}, true, false},
		"EndCall":                        {steps{demoRoom.endCall}, true, false},
		"EndCall just after registering": {steps{demoRoom.register, demoRoom.endCall}, true, true},
		"EndCall after sync":             {steps{demoRoom.register, demoRoom.reconcile, demoRoom.endCall}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDemoRoom(t)
			ended := d.open()
			for _, step := range tc.steps {
				step(d)
			}
			d.reconcile()
			if got := ended(); got != tc.ended {
				t.Errorf("ended: got %t, want %t", got, tc.ended)
			}
			if info, err := d.sfu.Info("demo"); (err == nil) != tc.registered || info.Settings.Wait != tc.registered {
				t.Errorf("the SFU has %+v, %v; want a room with its settings: %t", info.Settings, err, tc.registered)
			}
		})
	}
}

func TestEndOfCallWithoutMedia(t *testing.T) {
	for name, end := range map[string]func(demoRoom){
		"EndCall":                demoRoom.endCall,
		"registered and deleted": func(d demoRoom) { d.register(); d.unregister(); d.reconcile() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDemoRoom(t)
			d.reconciler.hub.Publish("demo", events.SessionJoined, events.Session{Session: "s"})
			end(d)
			if !d.reconciler.hub.Ending("demo") {
				t.Error("the room's log continues")
			}
		})
	}
}

func TestDeletionSparesLaterRoom(t *testing.T) {
	d := newDemoRoom(t)
	d.register()
	d.unregister()
	d.reconciler.pendingEnds.Store("demo", time.Now().Add(-time.Second)) // the clock may be coarse
	ended := d.open()
	d.reconcile()
	if ended() {
		t.Error("a room that began after the deletion was ended")
	}
}

// The SFU still has the room when the next request arrives.
func TestDeletedRoomIsNotImplicit(t *testing.T) {
	d := newDemoRoom(t)
	d.register()
	d.reconcile()
	d.unregister()
	if _, err := d.Update(t.Context(), "demo", Change{}, anyRevision{}); !errors.Is(err, sfu.ErrRoomNotFound) {
		t.Errorf("got %v, want ErrRoomNotFound", err)
	}
}

func TestDeletedRoomIsNotShownAsImplicit(t *testing.T) {
	for name, isShown := range map[string]func(demoRoom) bool{
		"Find": func(d demoRoom) bool { _, err := d.Find("demo"); return err == nil },
		"List": func(d demoRoom) bool {
			rooms, _ := d.List(t.Context(), noderpc.Span{Count: 10}, "", func(string) bool { return true })
			return len(rooms) > 0
		},
	} {
		d := newDemoRoom(t)
		d.register()
		d.reconcile()
		d.unregister()
		if isShown(d) {
			t.Errorf("%s shows the room until the reconciler runs", name)
		}
	}
}
