package accidents

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway"
)

const (
	stepsPerUptime = 5
	// chunkBytes is the size at which a chunk is closed, with a --dvr-size of up to 16 times that.
	chunkBytes = 1 << 20
)

var (
	roomNames = []string{"door", "yard"}
	keeps     = []time.Duration{10 * time.Minute, 3 * time.Hour, 2 * day, 2 * day}
)

// dvrWorld is an installation whose rooms have DVR.
type dvrWorld struct {
	*world
	model   model
	backups []registryBackup
	staging *machine                       // of a second installation
	spans   map[string]map[string]frameSet // what each room last played without a fault, by query

	isDiskSmall  bool
	evicted      time.Duration // of promised frames
	hasFault     bool          // a node or the store is failing
	detached     *detachedDisk // nil if there is none
	mayBeForeign bool          // the prefix may name a registry that has been replaced
	// plausibleError is the part of clockError that no node can detect, because an earlier wrong clock
	// has dated video that far ahead.
	plausibleError time.Duration
}

func runDVR(base *world) {
	w := &dvrWorld{world: base, model: model{registry: newRegistry()}, spans: map[string]map[string]frameSet{}, isDiskSmall: base.oneIn(6)}
	w.addMachines(1)
	w.staging = w.newMachine("staging", clusterSize+1)
	for _, m := range append(slices.Clone(w.machines), w.staging) {
		m.cfg.DVRStore, m.cfg.DVRSize = m.endpoint.URL, gateway.Size(16*chunkBytes)
		if w.isDiskSmall {
			m.cfg.DVRSize = gateway.Size(5 * chunkBytes / 2)
		}
	}
	w.uptime(func() {
		w.boot(w.machines...)
		w.changeSettings()
		w.backUp()
		w.broadcast()
		w.takeSteps()
	})
	restarts := 3
	if w.isClustered {
		restarts = 2
	}
	for range restarts {
		w.passDowntime()
		w.uptime(func() {
			w.tamper()
			if w.clockError < 0 {
				w.model.redateOrders(time.Now())
			}
			w.boot(w.machines...)
			w.takeSteps()
		})
	}
	w.clockError, w.plausibleError = 0, 0
	w.uptime(func() {
		w.reattachDisk()
		w.boot(w.machines...)
		w.check()
		for _, room := range roomNames {
			w.adopt(room)
		}
		w.checkOrdersCarriedOut()
		w.check()
	})
}

// takeSteps ends with an action, so that the nodes stop before they have completed its work.
func (w *dvrWorld) takeSteps() {
	for range stepsPerUptime {
		w.check()
		w.draw([]action{
			{12, w.use},
			{2, w.backUp},
			{2, func() { w.adopt(pick(w.world, roomNames...)) }},
			{1, w.eraseOrphans},
			{1, w.checkOrdersCarriedOut},
			{1, w.restartNode},
			{6, w.mountLate},
			{2, w.suspendNode},
			{2, w.disturbStore},
			{1, w.runSecondInstallation},
		})
	}
	w.expire()
}

// use does something ordinary, which also works during a fault.
func (w *dvrWorld) use() {
	w.expire()
	w.draw([]action{{5, w.broadcast}, {4, w.changeSettings}, {1, w.erase}, {1, w.deleteRoom}, {2, w.idle}})
}

func (w *dvrWorld) idle() {
	length := w.between(time.Second, pick(w.world, 40*time.Second, 3*time.Minute))
	w.note("%v pass", length)
	time.Sleep(length)
}

// broadcast returns while its last chunk is still open.
func (w *dvrWorld) broadcast() {
	room, padding := pick(w.world, roomNames...), 0
	if !w.model.hasDVR(room) {
		w.setKeep(room)
	}
	if w.isDiskSmall || w.oneIn(5) {
		padding = chunkBytes // so that the span has two chunks
	}
	m := w.anyNode()
	sent := w.publish(m, room, w.between(20*time.Second, 26*time.Second), padding)
	w.model.add(room, w.sent[len(w.model.frames):])
	if w.hasFault || w.isDiskSmall {
		return
	}
	w.within(cacheLimit, func() error {
		played, err := w.playRoom(m, room)
		if err == nil && len(sent.without(played)) == len(sent) {
			return fmt.Errorf("new video is hidden: %s plays none of the frames %v", room, sent)
		}
		return err
	})
}

func (w *dvrWorld) ensureRoom(room string) {
	if _, exists := w.model.rooms[room]; !exists {
		w.operate(w.anyNode(), "POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"hls":true}`, room))
		w.model.rooms[room] = roomSettings{}
	}
}

func (w *dvrWorld) setKeep(room string) {
	w.ensureRoom(room)
	keep := pick(w.world, keeps...)
	w.operate(w.anyNode(), "PATCH", "/v1/rooms/"+room, fmt.Sprintf(`{"dvr":{"keep":%.0f}}`, keep.Seconds()))
	w.expire()
	w.model.setKeep(room, keep, w.clockError)
}

func (w *dvrWorld) changeSettings() {
	room := pick(w.world, roomNames...)
	if !w.oneIn(4) {
		w.setKeep(room)
		return
	}
	w.ensureRoom(room)
	w.operate(w.anyNode(), "PATCH", "/v1/rooms/"+room, `{"dvr":null}`)
	w.model.turnOff(room)
}

func (w *dvrWorld) deleteRoom() {
	room := pick(w.world, roomNames...)
	w.ensureRoom(room)
	w.operate(w.anyNode(), "DELETE", "/v1/rooms/"+room, "")
	w.model.turnOff(room)
	delete(w.model.rooms, room)
}

// erase erases a room's video up to one of its frames, or up to now.
func (w *dvrWorld) erase() {
	room := pick(w.world, roomNames...)
	frames, path := w.model.framesOf(room), "/v1/rooms/"+room+"/dvr"
	if !w.model.hasDVR(room) || len(frames) == 0 {
		return
	}
	if to := pick(w.world, frames...).sent; w.oneIn(2) && to.Before(time.Now()) {
		w.operate(w.anyNode(), "DELETE", path+"?to="+to.UTC().Format(time.RFC3339Nano), "")
		w.model.erase(room, to, chunkMargin)
		return
	}
	w.operate(w.anyNode(), "DELETE", path, "")
	w.model.erase(room, time.Now(), 0)
}

// canSeeOrphans reports whether the nodes can know of all orphans that the model has.
func (w *dvrWorld) canSeeOrphans() bool { return w.clockError == 0 && w.detached == nil }

func (w *dvrWorld) adopt(room string) {
	if !w.canSeeOrphans() {
		return
	}
	w.ensureRoom(room)
	m := w.anyNode()
	r := w.operate(m, "POST", "/v1/rooms/"+room+"/dvr/adopt", "", http.StatusNotFound)
	w.checkStored()
	if orphans := w.model.orphans(room); !r.isOK() && len(orphans) > 0 {
		w.Fatalf("orphans cannot be adopted: %s has the frames %v", room, orphans)
	}
	keep := w.model.rooms[room].keep
	if r.isOK() {
		body, err := w.get(m, "/v1/rooms/"+room)
		w.must(err)
		keep = time.Duration(decode[struct{ DVR struct{ Keep int } }](w.world, body).DVR.Keep) * time.Second
		w.note("%s keeps %v", room, keep)
	}
	if keep > 0 {
		w.model.adopt(room, keep)
	}
}

func (w *dvrWorld) eraseOrphans() {
	room := pick(w.world, roomNames...)
	if !w.canSeeOrphans() || len(w.model.orphans(room)) == 0 {
		return
	}
	w.adoptPrefix()
	w.operate(w.anyNode(), "DELETE", "/v1/rooms/"+room+"/dvr/orphans", "")
	w.model.eraseOrphans(room)
}

// adoptPrefix takes the store over from a registry that has been replaced.
func (w *dvrWorld) adoptPrefix() {
	if !w.hasStore || !w.mayBeForeign {
		return
	}
	m := w.anyNode()
	type storeState struct{ Foreign bool }
	var store *storeState
	w.within(time.Minute, func() error { // a node remembers for some seconds that the store has failed
		store = decode[struct{ Store *storeState }](w.world, w.operate(m, "GET", "/v1/storage", "").body).Store
		if store == nil {
			return errors.New("the report lacks the store")
		}
		return nil
	})
	if store.Foreign {
		w.operate(m, "POST", "/v1/storage/adopt", "")
	}
	w.mayBeForeign = false
}
