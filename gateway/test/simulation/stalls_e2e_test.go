//go:build e2e

package simulation

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording"
)

// resumeLimit is how long after a stall of a room's owner its viewers have frames again.
const resumeLimit = 2 * time.Second

// A reader of the room's events gives the room to another node during the stall.
func TestStallKeepsTheEncoder(t *testing.T) {
	t.Parallel()
	for kind, stall := range map[string]func(*world, *machine) func(){"freeze": (*world).freeze, "partition": (*world).partition} {
		for _, d := range []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second} {
			for role, leads := range map[string]bool{"follower": false, "leader": true} {
				t.Run(fmt.Sprint(kind, " of the ", role, " for ", d), func(t *testing.T) {
					t.Parallel()
					sim.Run(t, func(t *testing.T) { newWorld(t, 0, "always").stallOwner(leads, stall, d) })
				})
			}
		}
	}
}

// startPatientShow starts an encoder on owner and a viewer on each node, none of which reconnects by itself.
func (w *world) startPatientShow(owner *machine) *show {
	w.offer = fixture.Offer(w.T, webrtc.RTPTransceiverDirectionSendonly)
	s, patient := &show{room: w.claimOn(owner)}, &standardClient{isPatient: true, delay: time.Second}
	s.publisher = w.startPublisherAs(patient, "encoder", s.room, w.api.mint("encoder", auth.Publish))
	w.shows = append(w.shows, s)
	for _, m := range w.machines.all {
		for _, other := range w.machines.all {
			other.balanced.Store(other == m)
		}
		v := w.startViewerAs(patient, "viewer of "+m.name, s.room, w.api.mint(m.name, auth.Subscribe))
		s.viewers = append(s.viewers, credential{id: m.name, client: v})
		w.await("the viewer has frames", func() bool { return v.hasFrameSince(w.start) })
	}
	return s
}

func (w *world) stallOwner(leads bool, stall func(*world, *machine) (end func()), d time.Duration) {
	victim, others := w.chooseVictim(leads)
	s := w.startPatientShow(victim)
	w.readEvents(others[0], s.room)
	w.pause(time.Second)

	end := stall(w, victim)
	w.pause(d)
	end()
	ended := time.Now()
	for _, v := range s.viewers {
		w.await("the viewer has frames again", func() bool { return v.client.hasFrameSince(ended) })
	}
	took := time.Since(ended)
	w.Logf("all viewers have frames after %v", took)
	if took > resumeLimit {
		w.Errorf("all viewers have frames after %v, want at most %v", took, resumeLimit)
	}
	w.pause(12 * time.Second)
	w.within(registryLimit, "viewers get media", w.checkMedia)
	w.within(registryLimit, "the logs list the publications", w.checkRoomLogs)
	if d > 2*time.Second && victim.OwnerOf(s.room) == victim.name {
		w.Error("the room has kept its owner, so the test proves nothing")
	}
	if got := s.publisher.sessions.Load(); got != 1 {
		w.Errorf("got %d sessions of the encoder, want 1", got)
	}
}

// An encoder stays on its node when its room moves. The owner stops pulling it during a long partition.
func TestPartitionAfterAMoveKeepsTheEncoder(t *testing.T) {
	t.Parallel()
	for _, moves := range []int{1, 2} {
		for _, d := range []time.Duration{4 * time.Second, 25 * time.Second} {
			t.Run(fmt.Sprint(moves, " moves, for ", d), func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) { newWorld(t, 0, "always").partitionFormerOwner(moves, d) })
			})
		}
	}
}

func (w *world) partitionFormerOwner(moves int, d time.Duration) {
	first, others := w.chooseVictim(false)
	s := w.startPatientShow(first)
	for _, to := range others[:moves] {
		w.moveRoomTo(s.room, to)
	}
	heal := w.partition(first)
	w.pause(d)
	heal()
	w.within(recoveryLimit, "viewers get media", w.checkMedia)
	w.within(registryLimit, "each room has one owner", w.checkOwners)
	w.within(registryLimit, "the logs list the publications", w.checkRoomLogs)
	if got := s.publisher.sessions.Load(); got != 1 {
		w.Errorf("got %d sessions of the encoder, want 1", got)
	}
}

// A node that returns announces its publishers again. One of them has been replaced meanwhile.
func TestReplacedEncoderStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	for _, movesAgain := range []bool{false, true} {
		t.Run(fmt.Sprint("the room moves again: ", movesAgain), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) { newWorld(t, 0, "always").replaceIsolatedEncoder(movesAgain) })
		})
	}
}

func (w *world) replaceIsolatedEncoder(movesAgain bool) {
	first, others := w.chooseVictim(false)
	s := w.startPatientShow(first)
	w.moveRoomTo(s.room, others[0])
	heal := w.partition(first)
	first.balanced.Store(false)
	others[0].balanced.Store(true)
	w.pause(5 * time.Second)
	s.publisher = w.startPublisherAs(&standardClient{isPatient: true}, "spare", s.room, w.api.mint("spare", auth.Publish))
	w.pause(3 * time.Second)
	if movesAgain {
		w.moveRoomTo(s.room, others[1])
	}
	heal()
	w.within(registryLimit, "the connected nodes catch up", w.catchUp)
	for end := time.Now().Add(2 * recoveryLimit); time.Now().Before(end); w.pause(time.Second) {
		state, err := w.snapshotOf(s.room)
		if err != nil || len(state.Publications) != 1 || node.OfSession(state.Publications[0].Session) == first.name {
			w.Fatalf("got %+v (%v), want one publication that is not on %s", state.Publications, err, first.name)
		}
	}
}

// A node that returns relays its former room for its viewers, while its recording is about to end.
func TestFormerOwnerRecordsNoNewPublisher(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		w := newWorld(t, 0, "always")
		first, others := w.chooseVictim(false)
		s := w.startPatientShow(first)
		started := w.operate(first, "POST", "/v1/rooms/"+s.room+"/recordings", "{}")
		w.pause(time.Second)
		heal := w.partition(first)
		first.balanced.Store(false)
		others[0].balanced.Store(true)
		w.pause(5 * time.Second)
		s.publisher = w.startPublisherAs(&standardClient{isPatient: true}, "spare", s.room, w.api.mint("spare", auth.Publish))
		w.pause(3 * time.Second)
		heal()
		var m recording.Manifest
		w.await("the recording is ready", func() bool {
			r := w.request(first, w.api.operator, "GET", "/v1/recordings/"+started.ID, "")
			return r.isOK() && json.Unmarshal(r.body, &m) == nil && m.State == recording.Ready
		})
		if len(m.Parts) != 1 || m.Parts[0].Identity != "encoder" {
			w.Errorf("got %+v, want only the part of the first encoder", m.Parts)
		}
	})
}

// moveRoomTo moves a room, and gives the new owner a second to pull its publishers.
func (w *world) moveRoomTo(room string, to *machine) {
	if r := w.operate(to, "POST", "/v1/rooms/"+room+"/move", fmt.Sprintf(`{"to":%q}`, to.name)); !r.isOK() {
		w.Fatalf("got %v", r)
	}
	w.pause(time.Second)
}
