package accidents

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway"
)

type registryBackup struct {
	file  []byte
	model registry
}

// detachedDisk is a disk that was not mounted when its machine started.
type detachedDisk struct {
	machine *machine
	dir     string
	frames  frameSet // of which it has the only copy
}

// expire lets the model's video expire. A clock that is ahead must not delete any.
func (w *dvrWorld) expire() { w.model.expire(w.trueTime().Add(w.plausibleError)) }

// passDowntime chooses when the next uptime begins, and what the clock then shows.
func (w *dvrWorld) passDowntime() {
	w.nextStart = w.nextStart.Add(pick(w.world, 0, 0, 0, 20*time.Minute, 20*time.Minute, 5*time.Hour, 30*time.Hour))
	w.clockError, w.plausibleError = 0, 0
	if w.oneIn(4) {
		w.clockError = pick(w.world, 4*day, 400*day, -5*day) + w.between(0, day)
	}
	for _, at := range w.sent {
		if ahead := at.Sub(w.nextStart); ahead < w.clockError {
			w.plausibleError = max(w.plausibleError, ahead+chunkMargin)
		}
	}
}

// tamper changes the registry or a disk while all nodes are stopped.
func (w *dvrWorld) tamper() {
	w.reattachDisk()
	w.draw([]action{
		{4, w.restore},
		{2, w.loseRegistry},
		{1, func() { w.loseDisk(pick(w.world, w.machines...)) }},
		{2, w.detachDisk},
		{2, w.lowerLimit},
		{3, func() {}},
	})
}

func (w *dvrWorld) backUp() {
	w.backups = append(w.backups, registryBackup{w.backUpRegistry(), w.model.clone()})
	w.note("backup %d of the registry is made", len(w.backups))
}

func (w *dvrWorld) restore() {
	i := w.random.IntN(len(w.backups))
	w.note("backup %d of the registry is restored", i+1)
	w.replaceRegistry(w.backups[i].file)
	w.model.registry, w.mayBeForeign = w.backups[i].model.clone(), true
}

func (w *dvrWorld) loseRegistry() {
	w.note("the registry is lost")
	w.replaceRegistry(nil)
	w.model.registry, w.mayBeForeign = newRegistry(), true
}

// onlyOn returns the frames of a disk that have not been uploaded together with their index.
func (w *dvrWorld) onlyOn(disk string) frameSet {
	frames := w.scan(disk).frames()
	if !w.hasStore {
		return frames
	}
	uploaded := w.scan(w.store.Dir)
	maps.DeleteFunc(uploaded, func(path string, _ frameSet) bool {
		indexes, err := filepath.Glob(strings.TrimSuffix(path, ".v1.media") + "*.index")
		w.must(err)
		return len(indexes) == 0
	})
	return frames.without(uploaded.frames())
}

func (w *dvrWorld) loseDisk(m *machine) {
	lost := w.onlyOn(m.disk)
	w.note("%s loses its disk, with the only copy of the frames %v", m.name, lost)
	w.model.release(lost)
	m.disk = w.newDir(m.name)
}

func (w *dvrWorld) detachDisk() {
	m := pick(w.world, w.machines...)
	w.detached = &detachedDisk{m, m.disk, w.onlyOn(m.disk)}
	w.note("the disk of %s is detached, with the only copy of the frames %v", m.name, w.detached.frames)
	m.disk = w.newDir(m.name)
}

// reattachDisk mounts the detached disk over what has been written in its place.
func (w *dvrWorld) reattachDisk() {
	if d := w.detached; d != nil {
		w.loseDisk(d.machine)
		w.note("%s gets its detached disk back", d.machine.name)
		d.machine.disk, w.detached = d.dir, nil
	}
}

// lowerLimit gives a machine a limit of half its video, as the settings of an older backup may. The node must
// keep the video. It evicts for what it stores from then on, so the limit is put right before any step.
func (w *dvrWorld) lowerLimit() {
	m := pick(w.world, w.machines...)
	var size int64
	for path := range w.scan(m.disk) {
		info, err := os.Stat(path)
		w.must(err)
		size += info.Size()
	}
	if size == 0 || w.isDiskSmall {
		return
	}
	limit := m.cfg.DVRSize
	m.cfg.DVRSize = gateway.Size(size / 2)
	w.note("the limit of %s is lowered to %d bytes", m.name, size/2)
	w.boot(w.machines...)
	time.Sleep(30 * time.Second)
	w.checkStored()
	w.stop(w.machines...)
	m.cfg.DVRSize = limit
}

// mountLate puts the detached disk in the place of its machine's while the node runs.
func (w *dvrWorld) mountLate() {
	d := w.detached
	if d == nil {
		return
	}
	m := d.machine
	time.Sleep(chunkMargin) // the model does not follow a chunk that is open
	lost := w.onlyOn(m.disk)
	w.note("the detached disk of %s is mounted, and hides the only copy of the frames %v", m.name, lost)
	w.model.release(lost)
	synctest.Wait()
	w.must(os.Rename(m.disk, m.disk+"-hidden"))
	w.must(os.Rename(d.dir, m.disk))
	w.detached = nil
	time.Sleep(cacheLimit)
}

// restartNode restarts a node just after something has happened.
func (w *dvrWorld) restartNode() {
	w.use()
	time.Sleep(w.between(0, pick(w.world, 10*time.Millisecond, 40*time.Second)))
	m := w.anyNode()
	pick(w.world, w.stop, w.kill)(m)
	w.boot(m)
}

// suspendNode freezes, stops or kills a node of a cluster while the others are used.
func (w *dvrWorld) suspendNode() {
	if !w.isClustered {
		return
	}
	m := w.anyNode()
	resume := func() { w.boot(m) }
	if w.oneIn(2) {
		resume = w.freeze(m)
	} else {
		pick(w.world, w.stop, w.kill)(m)
	}
	time.Sleep(failoverTime)
	w.useDuringFault()
	resume()
}

func (w *dvrWorld) disturbStore() {
	if w.hasStore {
		repair := w.failStore(pick(w.world, 0.05, 0.3, 1))
		w.useDuringFault()
		repair()
	}
}

func (w *dvrWorld) useDuringFault() {
	w.hasFault = true
	for range 2 {
		w.use()
		w.checkDuringFault()
	}
	w.hasFault = false
}

// runSecondInstallation starts a node with its own registry on the same prefix. Its operator creates
// and deletes rooms of the same names, none of which the model notices.
func (w *dvrWorld) runSecondInstallation() {
	if !w.hasStore {
		return
	}
	w.boot(w.staging)
	for _, room := range roomNames {
		path, dvr := "/v1/rooms/"+room, pick(w.world, "null", `{"keep":60}`)
		w.operate(w.staging, "POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"hls":true,"dvr":%s}`, room, dvr), http.StatusConflict)
		if w.oneIn(2) {
			w.operate(w.staging, "DELETE", path+"/dvr/orphans", "", http.StatusConflict, http.StatusNotFound)
		}
		if w.oneIn(2) {
			w.operate(w.staging, "DELETE", path, "")
		}
	}
	w.stop(w.staging)
	w.boot(w.staging) // a node sweeps the store when it starts
	time.Sleep(15 * time.Second)
	w.stop(w.staging)
}
