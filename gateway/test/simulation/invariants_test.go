package simulation

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// registryLimit is how long the connected nodes may take to elect a leader and catch up.
	registryLimit = 10 * time.Second
	// revocationLimit is how long a session may outlast its token (docs/access.md#revocations).
	revocationLimit = time.Second
	// recoveryLimit is how long viewers may lack media after the last fault (docs/cluster.md).
	// recovery_test.go has the limits for a single fault.
	recoveryLimit = 10 * time.Second
)

// checkInvariants leaves one to sim.Run: that no goroutine is left.
func (w *world) checkInvariants() {
	stepEnded := time.Now()
	w.within(registryLimit, "the connected nodes catch up", w.catchUp)
	w.checkWrites()
	w.checkRevoked()
	if !w.machines.isPartitioned() { // otherwise publisher and viewer may be on different sides
		w.within(time.Until(stepEnded.Add(recoveryLimit)), "viewers get media", w.checkMedia)
		w.within(registryLimit, "each room has one owner", w.checkOwners)
	}
	w.checkPast()
	if w.machines.repair == nil {
		w.within(registryLimit, "the logs list the publications", w.checkRoomLogs)
		w.within(registryLimit, "no recording is lost", w.checkRecordings)
		w.within(registryLimit, "shared recordings reach their participants", w.checkShared)
	}
	w.note("the invariants hold after %.1f s", time.Since(stepEnded).Seconds())
}

func (w *world) within(limit time.Duration, what string, check func() error) {
	w.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(frameInterval) {
		w.checkEpochs()
		if err := check(); err == nil {
			return
		} else if time.Now().After(deadline) {
			w.Fatalf("not within %v: %s: %v", limit.Round(time.Second), what, err)
		}
	}
}

func wantStatus(r response, want int) error {
	if r.status != want {
		return fmt.Errorf("got %v, want %d", r, want)
	}
	return nil
}

func (w *world) catchUp() error {
	ctx, cancel := context.WithTimeout(w.Context(), 3*time.Second)
	defer cancel()
	for _, m := range w.machines.connected() {
		if err := m.Registry().Sync(ctx); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

func (w *world) checkWrites() {
	for _, m := range w.machines.connected() {
		for _, want := range w.settings {
			room, exists := m.Registry().Room(want.name)
			if got := (roomState{exists, room.Public}); !slices.Contains(want.possible, got) {
				w.Fatalf("an acknowledged write is lost: %s has %s as %+v, want one of %+v", m.name, want.name, got, want.possible)
			}
		}
		for _, want := range w.calls {
			if r := w.request(m, want.token, "GET", "/v1/calls/"+want.id, ""); !r.isUnknown() && !slices.Contains(want.possible, r.State) {
				w.Fatalf("an acknowledged write is lost: %s has the call as %v %s, want one of %v", m.name, r, r.State, want.possible)
			}
		}
	}
}

func (w *world) checkRevoked() {
	deadline := time.Now().Add(revocationLimit)
	for _, c := range w.revoked {
		for _, m := range w.machines.connected() {
			if err := wantStatus(w.request(m, c.token, "POST", "/whep/"+c.room, ""), http.StatusUnauthorized); err != nil {
				w.Fatalf("a revoked caller is served: %s on %s: %v", c.id, m.name, err)
			}
		}
		// An isolated node cannot know of the revocation.
		for !w.machines.isPartitioned() && c.client.hasFrameSince(time.Now().Add(-time.Second)) {
			time.Sleep(frameInterval)
			if c.client.hasFrameSince(deadline) {
				w.Fatalf("a revoked caller is served: %s still gets media", c.id)
			}
		}
	}
}

// checkMedia requires that every viewer gets a frame that is sent from now on.
func (w *world) checkMedia() error {
	since := time.Now()
	for _, s := range w.shows {
		for _, v := range s.viewers {
			for ; !v.client.hasFrameSince(since); time.Sleep(frameInterval) {
				if time.Since(since) > 5*frameInterval {
					return fmt.Errorf("%s gets nothing from %s", v.id, s.room)
				}
			}
		}
	}
	return nil
}

type ownership struct {
	room  string
	epoch uint64
}

// checkEpochs holds at all times, also on an isolated node: no epoch of a room has two owners.
func (w *world) checkEpochs() {
	for _, m := range w.machines.running() {
		for _, s := range w.shows {
			if owner, ok := m.Registry().Owner(s.room); ok {
				key := ownership{s.room, owner.Epoch}
				w.owners[key] = cmp.Or(w.owners[key], owner.Node)
				if w.owners[key] != owner.Node {
					w.Fatalf("%+v has two owners: %s and %s", key, w.owners[key], owner.Node)
				}
			}
		}
	}
}

// checkOwners requires that all nodes name one owner for each room that has media, and that
// the room is live there.
func (w *world) checkOwners() error {
	running := w.machines.running()
	for _, s := range w.shows {
		if len(s.viewers) == 0 {
			continue
		}
		owner, isLive := running[0].OwnerOf(s.room), false
		for _, m := range running {
			if got := m.OwnerOf(s.room); got != owner {
				return fmt.Errorf("%s has the owners %q and %q", s.room, owner, got)
			}
			info, _ := m.node.Rooms().Info(s.room)
			isLive = isLive || m.name == owner && info.Live
		}
		if !isLive {
			return fmt.Errorf("%s is not live on its owner %q", s.room, owner)
		}
	}
	return nil
}

func (w *world) checkRecordings() error {
	for _, s := range w.shows {
		for _, id := range s.recordings {
			r := w.request(w.machines.all[0], w.api.operator, "GET", "/v1/recordings/"+id, "")
			// A recording may be stopped, or its node killed, before its first keyframe is written.
			if !r.isOK() || r.State == "failed" && r.Error != "nothing was recorded" {
				return fmt.Errorf("%s: got %v %s %s", id, r, r.State, r.Error)
			}
		}
	}
	return nil
}
