package recorder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// syncInterval is how often written data is synced to disk.
	syncInterval = time.Second
	// maxBacklog is how many bytes may wait to be written: 100 s at 2.5 Mbit/s. Further
	// frames are dropped.
	maxBacklog = 32 << 20
	// minBacklog is how many may wait whatever the allowance, so that a disk that keeps up loses nothing.
	minBacklog = 4 << 20
	// maxJobs limits the queue, which still grows by the notes about dropped frames. A
	// disk that falls this far behind is treated as failed.
	maxJobs = 1 << 14
)

var (
	errHung   = errors.New("recorder: the disk has stopped accepting writes")
	errMemory = fmt.Errorf("recorder: the frames that waited for the disk were dropped: %w", memory.ErrShort)
)

// job is a request to write runs, or to close the writer if there are none.
type job struct {
	writer *spool.Writer
	runs   []spool.Run
	size   int64
}

// disk writes and syncs a recorder's spool files in the background.
type disk struct {
	dir   string
	leg   int
	files int           // files created so far; owned by the write goroutine
	wake  chan struct{} // capacity 1; wakes the write goroutine
	syncs chan []*os.File
	wg    sync.WaitGroup

	account *memory.Account // for the waiting bytes; the inputs have parts of it

	size, waiting atomic.Int64 // frame bytes in total, and not yet written
	frames        atomic.Int64

	mu   sync.Mutex // guards the fields below
	jobs []job
	err  error // the first error
}

func newDisk(dir string, leg int, account *memory.Account) *disk {
	d := &disk{dir: dir, leg: leg, account: account, wake: make(chan struct{}, 1), syncs: make(chan []*os.File, 1)}
	account.OnEnd(d.abandon)
	d.wg.Go(d.write)
	d.wg.Go(d.sync)
	return d
}

// put queues a job without blocking.
func (d *disk) put(j job) {
	for _, run := range j.runs {
		d.frames.Add(int64(len(run.Units)))
		for i := range run.Units {
			j.size += int64(len(run.Units[i].Data))
		}
	}
	d.size.Add(j.size)
	d.addWaiting(j.size)
	d.mu.Lock()
	d.jobs = append(d.jobs, j)
	if len(d.jobs) > maxJobs && d.err == nil {
		d.err = errHung
	}
	d.mu.Unlock()
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// isBacklogged reports whether frames must be dropped because too many bytes are
// queued.
func (d *disk) isBacklogged() bool {
	return d.waiting.Load() > min(maxBacklog, max(d.account.Allowance(), minBacklog))
}

func (d *disk) addWaiting(change int64) {
	d.waiting.Add(change)
	d.account.Add(change)
}

// abandon treats the disk as failed, and frees the queued frames without waiting for a write.
func (d *disk) abandon() {
	d.setErr(errMemory)
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, j := range d.jobs {
		d.addWaiting(-j.size)
		d.jobs[i] = job{writer: j.writer}
	}
}

// close waits until all jobs are done and returns the first error.
func (d *disk) close() error {
	close(d.wake)
	d.wg.Wait()
	return d.failure()
}

func (d *disk) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

func (d *disk) setErr(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err == nil {
		d.err = err
	}
}

func (d *disk) nextName() string {
	d.files++
	return filepath.Join(d.dir, spool.Name(d.leg, d.files))
}

func (d *disk) write() {
	defer close(d.syncs)
	open := make(map[*spool.Writer]bool)
	// A sync follows the write that is nearest to its time, which saves a wake-up and includes that write.
	const margin = stepInterval / 2
	tick := time.NewTicker(syncInterval + margin)
	defer tick.Stop()
	for synced := time.Now(); ; {
		select {
		case _, ok := <-d.wake:
			if !ok {
				return
			}
			d.runJobs(open)
		case <-tick.C:
		}
		if time.Since(synced) < syncInterval-margin || len(d.syncs) > 0 { // a slow disk syncs these files later
			continue
		}
		var files []*os.File
		for w := range open {
			if f := w.Unsynced(); f != nil {
				files = append(files, f)
			}
		}
		d.syncs <- files
		synced = time.Now()
		tick.Reset(syncInterval + margin)
	}
}

// runJobs runs the queued jobs. After a failure it only closes the files, without their
// end marker.
func (d *disk) runJobs(open map[*spool.Writer]bool) {
	d.mu.Lock()
	queued := len(d.jobs) // later ones must not delay the next sync
	d.mu.Unlock()
	for range queued {
		j := d.next()
		switch {
		case d.failure() != nil:
			delete(open, j.writer)
			d.setErr(j.writer.Abort())
		case j.runs == nil:
			delete(open, j.writer)
			d.setErr(j.writer.Close())
		default:
			open[j.writer] = true
			d.setErr(j.writer.Write(j.runs))
		}
		d.addWaiting(-j.size)
	}
}

// next removes the oldest job. The others stay where abandon can free them.
func (d *disk) next() job {
	d.mu.Lock()
	defer d.mu.Unlock()
	j := d.jobs[0]
	d.jobs[0] = job{}
	d.jobs = d.jobs[1:]
	return j
}

func (d *disk) sync() {
	newest := ""
	for files := range d.syncs {
		known := newest
		for _, f := range files {
			if err := f.Sync(); !errors.Is(err, os.ErrClosed) { // Close has already synced a closed file
				d.setErr(err)
			}
			newest = max(newest, f.Name())
		}
		if newest != known {
			d.setErr(spool.SyncDir(d.dir))
		}
	}
	d.setErr(spool.SyncDir(d.dir))
}
