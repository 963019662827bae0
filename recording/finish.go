package recording

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/spool"
)

// finish converts the spool files of a recording to playable files.
func (a *Archive) finish(ctx context.Context, e *entry) error {
	start, r := time.Now(), a.table.recordOf(e)
	if err := a.restoreEarlierLegs(ctx, e.dir, &r); err != nil {
		return err
	}
	r.stopWaiting()
	a.space.beginCopy()
	err := a.createParts(ctx, e.dir, &r)
	if err == nil {
		r.State, r.Error = Ready, ""
		if a.cfg.Store != nil {
			r.State = Uploading
		}
		if r.Compose != "" {
			r.queueComposite(r.Compose)
		}
		err = a.advance(e, r)
	}
	if err != nil {
		if ctx.Err() == nil {
			a.fail(e, err)
		}
		return err
	}
	a.cfg.Log.Info("recording finished", "recording", r.ID, "room", r.Room, "parts", len(r.Parts), "bytes", r.Bytes,
		"complete", r.Complete, "took_ms", time.Since(start).Milliseconds())
	return a.table.removeObsoleteFiles(e)
}

func (a *Archive) createParts(ctx context.Context, dir string, r *record) error {
	names, err := spool.List(spoolDir(dir))
	if err != nil {
		return err
	}
	account := a.cfg.Memory.OpenRoom(r.Room, memory.Queues)
	defer account.Close()
	job := finisher.Job{Spools: names, Dir: dir, Started: r.Started.Time, Rejoin: a.cfg.rejoinIn(r.Room), OnFrames: a.cfg.frameMeter(account)}
	switch {
	case r.Cause == recorder.Disk:
		job.Torn = spool.Disk
	case !r.Interrupted:
		job.Torn = spool.Damaged
	}
	if gone := spool.Gone(names); gone != "" {
		r.omit("the spool file " + gone + " is gone")
	}
	res, err := finisher.Finish(ctx, job)
	if errors.Is(err, finisher.ErrNothing) && slices.Contains(r.Omitted, dirGone) {
		return fmt.Errorf("%w, because %s", err, dirGone)
	}
	if err != nil {
		return err
	}
	if res.Omitted != nil {
		r.KeepsSpool = true
		r.omit(res.Omitted.Error())
	}
	for i := 0; i < len(res.Parts) && a.cfg.FFmpeg != ""; i++ {
		if err := finisher.Thumbnail(ctx, a.cfg.FFmpeg, a.cfg.MaxPixels, dir, &res.Parts[i]); err != nil {
			a.cfg.Log.Warn("a recording has no thumbnail", "recording", r.ID, "err", err)
		}
	}
	r.setParts(res.Parts)
	return r.noteSpoolFiles(names)
}

// advance saves r, the result of a job. If that succeeds, it makes r the entry's record
// and calls OnChange.
func (a *Archive) advance(e *entry, r record) error {
	r.Unannounced = true
	if err := a.table.replace(e, r); err != nil {
		return err
	}
	a.cfg.OnChange(a.table.recordOf(e).Manifest)
	a.wakeRetention()
	return nil
}

// fail marks a recording as failed. It calls OnChange only for the first failure.
func (a *Archive) fail(e *entry, err error) {
	isNew := false
	r := a.table.updateOrWarn(e, func() {
		isNew = e.State != Failed
		e.State, e.Error, e.Unannounced = Failed, publicMessage(err), e.Unannounced || isNew
		if errors.Is(err, finisher.ErrNothing) {
			e.Bytes = 0 // prevents a retry
		}
	})
	if isNew {
		a.cfg.OnChange(r.Manifest)
	}
}

// settle cleans up a recording and marks its state as announced, after which it needs
// no more jobs.
func (a *Archive) settle(_ context.Context, e *entry) error {
	if a.table.recordOf(e).Adopted { // the catalog serves it again
		return a.table.remove(e)
	}
	if err := a.table.removeObsoleteFiles(e); err != nil {
		return err
	}
	_, err := a.table.update(e, func() { e.Unannounced = false })
	return err
}
