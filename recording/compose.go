package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// composeKeyframeInterval is how often a recording that is to be composed asks for a keyframe.
// Browsers send hardly any by themselves, and composing seeks at every change of the layout.
const composeKeyframeInterval = 10 * time.Second

// CanCompose returns an error that wraps ErrCannotCompose if this node cannot render composites.
func (a *Archive) CanCompose(ctx context.Context) error {
	if a.cfg.Composer == nil {
		return ErrCannotCompose
	}
	if err := a.cfg.Composer.Check(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrCannotCompose, err)
	}
	return nil
}

// Compose queues the composite of a finished recording. It replaces one that has failed, is
// damaged or has another layout, and otherwise has no effect. It returns ErrNotFound, ErrBusy if
// the recording has no parts yet, ErrCannotCompose, ErrNoSpace, ErrDisk or ErrStore.
func (a *Archive) Compose(ctx context.Context, id string, layout Layout) (Manifest, error) {
	m, err := a.Info(id)
	if err != nil || a.table.hasComposite(id, layout) {
		return m, err
	}
	if err := a.checkComposable(ctx, &m, layout); err != nil {
		return Manifest{}, err
	}
	e, err := a.table.acquireExclusive(ctx, id)
	if err != nil {
		return Manifest{}, err
	}
	defer a.table.release(e)
	if !a.table.hasComposite(id, layout) { // a concurrent call may have queued it
		r := a.table.recordOf(e)
		r.queueComposite(layout)
		r.Unsynced = r.State == Stored
		if err := a.table.replace(e, r); err != nil {
			return Manifest{}, fmt.Errorf("%w: %s", ErrDisk, publicMessage(err))
		}
		a.table.change(func() { e.retryAt = time.Time{}; delete(e.damage, compositePart) })
	}
	return a.Info(id)
}

// Compose is like [Archive.Compose]. The archive holds the recording until the composite is
// stored. A pending composite is taken over, because its node is gone or unreachable.
func (c *Catalog) Compose(ctx context.Context, id string, layout Layout) (Manifest, error) {
	stored, err := c.lookUp(ctx, id)
	m := stored.Manifest
	if err != nil || m.Composite.isReady() && m.Composite.Layout == layout {
		return m, err
	}
	a := c.archive
	if err := a.checkComposable(ctx, &m, layout); err != nil {
		return Manifest{}, err
	}
	m.queueComposite(layout)
	r := record{Manifest: m, Adopted: true, Unsynced: true, Keep: stored.Keep, Backup: stored.Backup}
	e := &entry{dir: filepath.Join(a.cfg.Dir, id), record: r, since: time.Now(), holds: 1}
	if err := a.admit(e, nil); errors.Is(err, ErrRunning) { // a concurrent call has adopted it
		return a.Compose(ctx, id, layout)
	} else if err != nil {
		return Manifest{}, err
	}
	defer a.wg.Done()
	defer a.table.release(e)
	if err := a.lockDir(); err != nil {
		a.table.forget(e)
		return Manifest{}, err
	}
	if _, err := os.Stat(e.dir); err == nil { // this node's own, which hideIfGone has hidden and kept
		a.table.forget(e)
		return Manifest{}, fmt.Errorf("%w: the recording was missing from it; restart this node to list it again", ErrStore)
	}
	if err := a.prepare(e); err != nil {
		a.table.forget(e)
		_ = os.RemoveAll(e.dir) // as in startRecorder
		return Manifest{}, err
	}
	return m, nil
}

func (a *Archive) checkComposable(ctx context.Context, m *Manifest, layout Layout) error {
	switch {
	case !layout.Valid():
		return fmt.Errorf("recording: unknown layout %q", layout)
	case len(m.Parts) == 0:
		return ErrBusy
	case m.State == Stored && !a.cfg.inStore(m):
		return a.reportOtherStore(m)
	}
	if err := a.CanCompose(ctx); err != nil {
		return err
	}
	return a.space.checkStartSpace()
}

// isComposing reports whether a recording's composite has yet to be rendered or stored.
func (a *Archive) isComposing(id string) bool {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	e := a.table.entries[id]
	return e != nil && (e.Composite.isPending() || e.Unsynced && a.cfg.inStore(&e.Manifest) || e.Adopted)
}

// compose renders a recording's composite. A failure to render is its result, not an error:
// another attempt costs too much to be made unasked.
func (a *Archive) compose(ctx context.Context, e *entry) error {
	start, r := time.Now(), a.table.recordOf(e)
	defer a.table.change(func() { e.progress = 0 })
	c := *r.Composite
	c.State, r.Composite = CompositeRunning, &c
	a.cfg.announceComposite(r.Manifest)

	done, err := a.render(ctx, e, &r.Manifest)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		a.cfg.Log.Error("composing a recording failed", "recording", r.ID, "room", r.Room, "err", err)
		done = Composite{State: CompositeFailed, Error: strings.ReplaceAll(publicMessage(err), e.dir+string(filepath.Separator), "")}
		// Here rather than later, because a full disk would refuse the manifest. The next start also tries.
		_ = errors.Join(os.RemoveAll(composeDir(e.dir)), os.RemoveAll(filepath.Join(e.dir, compositeFile)))
	default:
		a.cfg.Log.Info("recording composed", "recording", r.ID, "room", r.Room, "bytes", done.Bytes, "took_ms", time.Since(start).Milliseconds())
	}
	done.Layout, done.Attempt = c.Layout, c.Attempt
	r.Composite, r.Bytes, r.Error = &done, r.Bytes+done.Bytes, ""
	r.Unsynced, r.Unannounced = r.State == Stored, true
	if err := a.table.replace(e, r); err != nil {
		return err
	}
	a.cfg.announceComposite(r.Manifest)
	a.wakeRetention()
	return a.table.removeObsoleteFiles(e)
}

// render writes the composite's file and describes it.
func (a *Archive) render(ctx context.Context, e *entry, m *Manifest) (Composite, error) {
	if err := a.CanCompose(ctx); err != nil {
		return Composite{}, err
	}
	job := ComposeJob{
		Parts: m.Parts, Layout: m.Composite.Layout, Dir: e.dir, Work: composeDir(e.dir),
		CheckSpace: a.space.checkStartSpace, // so that it fails before running recordings are stopped
		Progress: func(done float64) {
			a.table.mu.Lock()
			defer a.table.mu.Unlock()
			e.progress = math.Floor(1000*done) / 1000
		},
	}
	for n := range m.Parts {
		if err := a.fetchPart(ctx, e.dir, m, n); err != nil {
			return Composite{}, err
		}
	}
	if err := os.MkdirAll(job.Work, 0o700); err != nil {
		return Composite{}, err
	}
	out, err := a.cfg.Composer.Compose(ctx, job)
	if err != nil {
		return Composite{}, err
	}
	f, err := osfile.Open(out.Path)
	if err != nil {
		return Composite{}, err
	}
	seal, err := finisher.SealOf(f)
	if err = errors.Join(err, f.Close()); err == nil {
		err = osfile.Rename(out.Path, filepath.Join(e.dir, compositeFile)) // saving the manifest syncs the directory
	}
	return Composite{
		State: CompositeReady, Progress: 1, File: compositeFile, Bytes: seal.Bytes, SHA256: seal.SHA256, Chain: seal.Chain,
		Duration: out.Duration, Width: out.Width, Height: out.Height, Omitted: out.Omitted,
	}, err
}

// fetchPart checks that the file of part n is on the disk, and downloads it if only the store has it.
func (a *Archive) fetchPart(ctx context.Context, dir string, m *Manifest, n int) error {
	f, err := a.openPart(ctx, m, n, mediaFile)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, isLocal := f.ReadSeekCloser.(*os.File); isLocal {
		return nil
	}
	p := &m.Parts[n]
	if err := a.space.checkSpace(a.space.startReserve() + p.Bytes); err != nil {
		return err
	}
	return spool.WriteFile(filepath.Join(dir, p.File), func(w io.Writer) error {
		seal, err := finisher.SealOf(io.TeeReader(f, w))
		if err == nil && seal.SHA256 != p.SHA256 {
			err = fmt.Errorf("%w: %s", ErrAltered, p.File)
		}
		return err
	})
}
