package simulation

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	// reclaimLimit is how long after a kill the node's rooms can be claimed, in 95 % of the kills.
	reclaimLimit = 2500 * time.Millisecond
	// returnLimit is how long after a kill, in 95 % of them, or after the end of a freeze the
	// node's viewers have frames again.
	returnLimit = 3500 * time.Millisecond
	// harmlessFreeze is the longest freeze that moves no room.
	harmlessFreeze = 800 * time.Millisecond
	// healLimit is how long a room may have two owners after a partition heals.
	healLimit = time.Second
	// refusalLimit is how long a node without a majority may take to refuse a new room.
	refusalLimit = 4 * time.Second

	pollInterval = 10 * time.Millisecond
)

// runRecovery runs a test on a cluster whose viewers connect to their room's owner.
func runRecovery(t *testing.T, name string, test func(*world)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		sim.Run(t, func(t *testing.T) {
			w := newWorld(t, 0, "auto")
			w.offer = fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
			test(w)
		})
	})
}

// chooseVictim returns the leader or a follower, and the other two machines.
func (w *world) chooseVictim(leads bool) (victim *machine, others []*machine) {
	leader := w.machines.leader()
	victim = pick(w, w.machines.except(func(m *machine) bool { return (m == leader) != leads })...)
	return victim, w.machines.except(func(m *machine) bool { return m == victim })
}

// startShowOn starts a publisher and a viewer in a new room of m. It returns at a random time
// between two keyframes.
func (w *world) startShowOn(m *machine) *show {
	s := &show{room: w.claimOn(m)}
	publisher, viewer := w.newName("publisher"), w.newName("viewer")
	s.publisher = w.startPublisher(publisher, s.room, w.api.mint(publisher, auth.Publish))
	s.viewers = []credential{{id: viewer, client: w.startViewer(viewer, s.room, w.api.mint(viewer, auth.Subscribe))}}
	w.shows = append(w.shows, s)
	w.awaitFrame(s, time.Now())
	time.Sleep(time.Second + time.Duration(w.random.Int64N(int64(keyframeInterval*frameInterval))))
	return s
}

// await polls until holds returns true. Meanwhile, no epoch of a room may have two owners.
func (w *world) await(what string, holds func() bool) {
	w.Helper()
	for start := time.Now(); !holds(); time.Sleep(pollInterval) {
		w.checkEpochs()
		if time.Since(start) > 2*time.Minute {
			w.Fatalf("timed out: %s", what)
		}
	}
}

// pause is time.Sleep with the check of await.
func (w *world) pause(d time.Duration) {
	end := time.Now().Add(d)
	w.await("the pause ends", func() bool { return !time.Now().Before(end) })
}

// awaitFrame waits until the show's viewer has a frame that was sent after the given time.
func (w *world) awaitFrame(s *show, after time.Time) {
	w.Helper()
	w.await(s.room+" has frames", func() bool { return s.viewers[0].client.hasFrameSince(after) })
}

// awaitAgreement waits until all nodes name the same owner and epoch for the show.
func (w *world) awaitAgreement(s *show) {
	w.Helper()
	w.await("the nodes agree on the owner of "+s.room, func() bool {
		want, _ := w.machines.all[0].Registry().Owner(s.room)
		return !slices.ContainsFunc(w.machines.all, func(m *machine) bool {
			got, _ := m.Registry().Owner(s.room)
			return got.Node != want.Node || got.Epoch != want.Epoch
		})
	})
}

// checkUndisturbed requires that the show's viewer has got every frame until now.
func (w *world) checkUndisturbed(s *show) {
	w.Helper()
	w.awaitFrame(s, time.Now())
	if missed := s.viewers[0].client.missed.Load(); missed > 0 {
		w.Errorf("the viewer of %s missed %d frames", s.room, missed)
	}
}

// killOwner kills a node while it and another have viewers, and restarts it. It returns the times
// until its idle room has a new owner, and until its viewer has frames again.
func (w *world) killOwner(leads bool) (untilClaim, untilFrame time.Duration) {
	victim, others := w.chooseVictim(leads)
	safe, affected := w.startShowOn(others[0]), w.startShowOn(victim)
	idle := w.claimOn(victim)
	w.note("%s is killed", victim.name)
	w.machines.kill(victim)
	killed := time.Now()
	w.reclaim(others[1], idle, victim)
	untilClaim = time.Since(killed)
	w.awaitFrame(affected, killed.Add(frameInterval))
	untilFrame = time.Since(killed)
	w.checkUndisturbed(safe)
	safe.close()
	affected.close()
	w.shows = nil
	w.machines.boot(victim)
	return untilClaim, untilFrame
}

// checkPercentile requires that 95 % of the times are within limit, and all within recoveryLimit.
// However few they are, one may exceed limit, because Raft's votes are sometimes split.
func (w *world) checkPercentile(what string, times []time.Duration, limit time.Duration) {
	w.Helper()
	slices.Sort(times)
	w.Logf("%s after %v", what, times)
	outliers := max(1, len(times)/20)
	if got := times[len(times)-1-outliers]; got > limit {
		w.Errorf("%s after %v (p95), want at most %v", what, got, limit)
	}
	if got := slices.Max(times); got > recoveryLimit {
		w.Errorf("%s after %v, want at most %v", what, got, recoveryLimit)
	}
}

func (w *world) freezeOwner(leads bool, d time.Duration) {
	victim, others := w.chooseVictim(leads)
	safe, affected := w.startShowOn(others[0]), w.startShowOn(victim)
	before, _ := victim.Registry().Owner(affected.room)
	w.note("%s is frozen", victim.name)
	thaw, frozen := w.freeze(victim), time.Now()
	var untilFrame time.Duration
	w.await("the viewer has frames, and the node has resumed", func() bool {
		if untilFrame == 0 && affected.viewers[0].client.hasFrameSince(frozen.Add(frameInterval)) {
			untilFrame = time.Since(frozen)
		}
		if victim.down && time.Since(frozen) >= d {
			thaw()
		}
		return untilFrame != 0 && !victim.down
	})
	w.Logf("the viewer has frames after %v", untilFrame)
	if limit := min(d+returnLimit, recoveryLimit); untilFrame > limit {
		w.Errorf("the viewer has frames after %v, want at most %v", untilFrame, limit)
	}
	w.awaitAgreement(affected)
	w.pause(2 * time.Second)
	w.within(registryLimit, "the logs list the publications", w.checkRoomLogs)
	if got, _ := victim.Registry().Owner(affected.room); d < harmlessFreeze && got != before {
		w.Errorf("got %+v, want the room to stay at %+v", got, before)
	}
	w.checkUndisturbed(safe)
}

// linkFault is a fault of the link between one node and the others. Clients still reach the node.
type linkFault struct {
	leads    bool // it affects the leader rather than a follower
	start    func(*world, *machine) (heal func())
	reopened bool // the majority gives the node's room to another
}

func (w *world) impairOwner(f linkFault) {
	victim, others := w.chooseVictim(f.leads)
	major, minor := w.startShowOn(others[0]), w.startShowOn(victim)
	w.note("the link of %s fails", victim.name)
	heal := f.start(w, victim)
	stopMajority := w.keepClaiming(others[0])
	w.pause(time.Second) // an isolated leader keeps its role for a moment
	stopMinority := w.keepClaiming(victim)
	if f.reopened {
		w.reclaim(others[1], minor.room, victim)
	}
	w.pause(testwait.Size(6*time.Second, time.Minute))
	for _, c := range stopMinority() {
		if victim.isolated && (c.status != http.StatusServiceUnavailable || c.took > refusalLimit) {
			w.Errorf("a claim without a majority: got %+v, want 503 within %v", c, refusalLimit)
		}
	}
	if claims := stopMajority(); !slices.ContainsFunc(claims, func(c claim) bool { return c.status == http.StatusCreated }) {
		w.Errorf("got %+v, want the majority to grant rooms", claims)
	}
	w.checkUndisturbed(minor)

	w.note("the link heals")
	heal()
	healed := time.Now()
	w.awaitAgreement(minor)
	took := time.Since(healed)
	w.Logf("the nodes agree after %v", took)
	if took > healLimit {
		w.Errorf("the nodes agree %v after the link healed, want at most %v", took, healLimit)
	}
	w.pause(2 * time.Second)
	w.awaitFrame(minor, time.Now())
	w.checkUndisturbed(major)
}
