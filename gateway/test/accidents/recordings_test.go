package accidents

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording"
)

const (
	backupInterval = 4 * time.Second
	// spoolDelay is how much a backup may lack beyond the lag that it reports.
	spoolDelay = 2 * time.Second
	// abandonedAge is the age of a backup's newest chunk from which another node recovers it.
	abandonedAge = 10 * time.Minute
	// scanLimit is how long a running node may take to find such a backup, and to store its recording.
	scanLimit = 6 * time.Minute
)

// recordingWorld is a cluster, or standalone nodes that share a store. It makes one recording of the
// room "demo" with --record-backup.
type recordingWorld struct {
	*world
	recorder *machine
	id       string
	promised frameSet // must be in a recording that plays
	deleted  []string // the IDs of the recordings that were ordered away
}

func runRecordings(base *world) {
	w := &recordingWorld{world: base, promised: frameSet{}}
	w.addMachines(3)
	for _, m := range w.machines {
		m.cfg.RecordStore, m.cfg.RecordBackup = m.endpoint.URL, backupInterval
		m.cfg.RecordRejoin, m.cfg.RecordKeep = time.Hour, 30*day
	}
	w.uptime(func() {
		w.startRecording()
		for range 2 {
			w.draw([]action{{3, w.cutOffRecorder}, {3, w.freezeRecorder}, {2, w.disturbStore}, {1, w.deleteDuplicate}})
			w.record()
		}
		w.draw([]action{{6, w.loseRecorder}, {1, w.killRecorder}, {1, w.stopRecording}})
	})
	w.nextStart = w.nextStart.Add(abandonedAge)
	if w.oneIn(3) {
		w.clockError = pick(w.world, 0, 400*day)
		w.uptime(w.interruptRecovery)
		w.clockError = 0
	}
	w.uptime(func() {
		if w.oneIn(4) {
			w.note("the registry is lost")
			w.replaceRegistry(nil)
		}
		w.start(w.recorder)
		w.checkRecovered()
		w.deleteAll()
	})
}

// start starts the whole cluster, or else one standalone node.
func (w *recordingWorld) start(standalone *machine) {
	if w.isClustered {
		w.boot(w.machines...)
	} else {
		w.boot(standalone)
	}
}

func (w *recordingWorld) otherMachine() *machine {
	return pick(w.world, slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m == w.recorder })...)
}

// withOtherNode calls f with a running node other than the recorder.
func (w *recordingWorld) withOtherNode(f func(*machine)) {
	m := w.otherMachine()
	if w.isClustered {
		f(m)
		return
	}
	w.boot(m)
	f(m)
	pick(w.world, w.stop, w.kill)(m)
}

func (w *recordingWorld) startRecording() {
	w.recorder = w.machines[0]
	w.start(w.recorder)
	w.operate(w.recorder, "POST", "/v1/rooms", `{"name":"demo","record":"auto"}`)
	w.record()
	list := w.list(w.recorder)
	if len(list) != 1 {
		w.Fatalf("got %+v, want one recording", list)
	}
	w.id = list[0].ID
	w.recorder = w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.name == list[0].Nodes[0] })]
	w.note("%s records %s", w.recorder.name, w.id)
}

// record publishes for a few intervals of the backup. The recording then waits for the publisher.
func (w *recordingWorld) record() {
	w.publish(w.recorder, "demo", w.between(3*backupInterval, 5*backupInterval), 0)
}

func (w *recordingWorld) list(m *machine) (items []fixture.RecordingJSON) {
	w.within(time.Minute, func() error {
		body, err := w.get(m, fixture.DemoRecordings)
		if err == nil {
			items = decode[fixture.RecordingPage](w.world, body).Items
		}
		return err
	})
	return items
}

// cutOffRecorder makes the recorder's uploads fail during an absence.
func (w *recordingWorld) cutOffRecorder() {
	w.note("%s cannot reach the store", w.recorder.name)
	w.recorder.endpoint.Down.Store(true)
	w.record()
	w.passAbsence()
	w.recorder.endpoint.Down.Store(false)
}

// freezeRecorder begins an absence between two uploads, so that none fails.
func (w *recordingWorld) freezeRecorder() {
	time.Sleep(2 * backupInterval)
	w.passAbsence()
}

// passAbsence freezes the recorder, usually until another node has taken it for lost.
func (w *recordingWorld) passAbsence() {
	thaw := w.freeze(w.recorder)
	defer thaw()
	if w.oneIn(4) {
		time.Sleep(w.between(time.Second, time.Minute))
		return
	}
	time.Sleep(abandonedAge)
	w.withOtherNode(func(m *machine) {
		if w.isClustered { // a new leader scans at once
			others := w.running()
			w.kill(others...)
			w.boot(others...)
		}
		time.Sleep(w.between(4*time.Second, 30*time.Second))
		w.note("%s lists %s", m.name, describe(w.list(m)))
	})
}

func (w *recordingWorld) disturbStore() {
	repair := w.failStore(pick(w.world, 0.05, 0.3))
	w.record()
	repair()
}

// deleteDuplicate deletes a recording that was recovered during an absence. That is no order for
// the recording that went on, or for its backup.
func (w *recordingWorld) deleteDuplicate() {
	w.withOtherNode(func(m *machine) {
		list := w.list(m)
		if i := slices.IndexFunc(list, func(r fixture.RecordingJSON) bool { return r.Recovers == w.id && r.State == recording.Stored }); i >= 0 {
			w.deleteRecording(m, list[i].ID)
		}
	})
}

func (w *recordingWorld) deleteRecording(m *machine, id string) {
	w.operate(m, "DELETE", "/v1/recordings/"+id, "", http.StatusNotFound)
	w.deleted = append(w.deleted, id)
}

// promise records that the frames on the recorder's disk must survive, except for the newest.
func (w *recordingWorld) promise(except time.Duration) {
	w.promised = w.scan(w.recorder.disk).frames().where(func(n int) bool { return time.Since(w.sent[n]) > except })
	w.note("the frames %v are promised", w.promised)
	if len(w.promised) == 0 {
		w.Fatal("the recorder has no frames to lose")
	}
}

// loseRecorder destroys the recorder's disk as soon as it reports a healthy backup.
func (w *recordingWorld) loseRecorder() {
	var lag time.Duration
	w.within(scanLimit, func() error {
		metrics := w.recorder.node.Metrics(w.T)
		lag = time.Duration(fixture.HLSMetric(metrics, "sluice_recordings_backup_lag_seconds") * float64(time.Second))
		if troubled := fixture.HLSMetric(metrics, "sluice_recordings_troubled"); troubled > 0 || lag > 2*backupInterval {
			return fmt.Errorf("the backup does not become healthy: %v recordings are troubled, and the lag is %v", troubled, lag)
		}
		return nil
	})
	w.promise(lag + spoolDelay)
	w.kill(w.recorder)
	w.note("%s loses its disk", w.recorder.name)
	w.recorder.disk = w.newDir(w.recorder.name)
	if w.oneIn(3) {
		time.Sleep(failoverTime)
		w.deleteDuplicate()
	}
}

func (w *recordingWorld) killRecorder() {
	w.promise(spoolDelay)
	w.kill(w.recorder)
}

func (w *recordingWorld) stopRecording() {
	w.promise(spoolDelay)
	w.stop(w.recorder)
}

// interruptRecovery runs nodes for about as long as a recovery takes, with a failing store and
// without the recorder's disk.
func (w *recordingWorld) interruptRecovery() {
	disk := w.recorder.disk
	w.note("the disk of %s is detached", w.recorder.name)
	w.recorder.disk = w.newDir(w.recorder.name)
	repair := w.failStore(pick(w.world, 0, 0.1))
	w.start(w.otherMachine())
	time.Sleep(w.between(4*time.Second, 90*time.Second))
	w.kill(w.running()...)
	repair()
	w.recorder.disk = disk
}

// checkRecovered waits until the recordings have all promised frames.
func (w *recordingWorld) checkRecovered() {
	w.within(abandonedAge+scanLimit, func() error {
		list, played := w.list(w.recorder), frameSet{}
		for _, r := range list {
			if slices.Contains(w.deleted, r.ID) {
				w.Fatalf("a deleted recording is listed: %s", r.ID)
			}
			frames, err := w.download(r)
			if err != nil {
				return err
			}
			maps.Copy(played, frames)
		}
		if missing := w.promised.without(played); len(missing) > 0 {
			return fmt.Errorf("a recording was not recovered: %s lack the frames %v", describe(list), missing)
		}
		w.note("%s have the frames %v", describe(list), played)
		return nil
	})
}

func (w *recordingWorld) download(r fixture.RecordingJSON) (frameSet, error) {
	frames := frameSet{}
	for _, part := range r.Parts {
		at, err := url.Parse(part.URL)
		w.must(err)
		body, err := w.get(w.recorder, at.RequestURI())
		if err != nil {
			return nil, err
		}
		maps.Copy(frames, framesIn(body))
	}
	return frames, nil
}

// deleteAll deletes every recording that a node lists, and requires that no video is left.
func (w *recordingWorld) deleteAll() {
	w.boot(slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.isRunning })...)
	time.Sleep(30 * time.Second) // they complete what was interrupted
	for _, m := range w.machines {
		for _, r := range w.list(m) {
			w.deleteRecording(m, r.ID)
		}
	}
	w.within(scanLimit, func() error {
		if left := w.scanAll(); len(left) > 0 {
			return fmt.Errorf("video that was ordered away is still stored: %v", left)
		}
		return nil
	})
}

func describe(list []fixture.RecordingJSON) (texts []string) {
	for _, r := range list {
		texts = append(texts, fmt.Sprintf("{%s %s recovers=%q error=%q}", r.ID, r.State, r.Recovers, r.Error))
	}
	return texts
}
