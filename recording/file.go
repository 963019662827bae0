package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
)

const thumbnailType = "image/jpeg"

// File is an open file of a recording, on this node's disk or in the store.
type File struct {
	io.ReadSeekCloser
	Name      string // suggested file name for a download
	MediaType string
	Tag       string // SHA-256 of the part's media file, for use as an entity tag
	Ended     time.Time
}

type fileKind int

const (
	mediaFile fileKind = iota
	thumbnailFile
	composedFile
)

// compositePart stands for the composite where files are identified by their part's number.
const compositePart = -1

// File opens part n of a recording. Reads from the store also use ctx. It returns
// ErrNotFound, ErrBusy if the recording is not finished, ErrStore or ErrDamaged. The
// error for a missing file matches both ErrDamaged and ErrNotFound.
func (a *Archive) File(ctx context.Context, id string, n int) (*File, error) {
	return a.openMedia(ctx, id, n, mediaFile)
}

// Composite is like File but opens the composite. It also returns ErrNoComposite, or
// ErrComposing if the composite is still to come.
func (a *Archive) Composite(ctx context.Context, id string) (*File, error) {
	return a.openMedia(ctx, id, compositePart, composedFile)
}

func (a *Archive) openMedia(ctx context.Context, id string, n int, kind fileKind) (*File, error) {
	f, err := a.open(ctx, id, n, kind)
	if kind == mediaFile && n == compositePart { // no such part; the composite is not meant
		return nil, err
	}
	if errors.Is(err, ErrDamaged) && errors.Is(err, ErrNotFound) && a.hideIfGone(ctx, id) {
		return nil, ErrNotFound
	}
	a.table.recordDamage(id, n, err)
	return f, err
}

// Thumbnail is like File but opens the part's thumbnail.
func (a *Archive) Thumbnail(ctx context.Context, id string, n int) (*File, error) {
	return a.open(ctx, id, n, thumbnailFile)
}

func (a *Archive) open(ctx context.Context, id string, n int, kind fileKind) (*File, error) {
	m, err := a.Info(id)
	if err != nil {
		return nil, err
	}
	if f, err := a.openPart(ctx, &m, n, kind); !errors.Is(err, ErrNotFound) {
		return f, err
	}
	// The recording may have been stored just now, or its deletion may be in progress.
	if err := a.table.await(ctx, func() bool { return a.table.entries[id] == nil || a.table.entries[id].holds == 0 }); err != nil {
		return nil, err
	}
	if m, err = a.Info(id); err != nil {
		return nil, err
	}
	return a.openPart(ctx, &m, n, kind)
}

// partOf returns the part that a file belongs to.
func (m *Manifest) partOf(n int, kind fileKind) (*Part, error) {
	switch {
	case m.State == Recording || m.State == Finishing:
		return nil, ErrBusy
	case kind == composedFile && m.Composite.isReady():
		return m.Composite.part(), nil
	case kind == composedFile && m.Composite.isPending():
		return nil, ErrComposing
	case kind == composedFile:
		return nil, ErrNoComposite
	case n < 0 || n >= len(m.Parts), kind == thumbnailFile && m.Parts[n].Thumbnail == "":
		return nil, ErrNotFound
	}
	return &m.Parts[n], nil
}

func (a *Archive) openPart(ctx context.Context, m *Manifest, n int, kind fileKind) (*File, error) {
	p, err := m.partOf(n, kind)
	if err != nil {
		return nil, err
	}
	name, mediaType := p.File, p.MediaType()
	if kind == thumbnailFile {
		name, mediaType = p.Thumbnail, thumbnailType
	}
	content, size, err := openLocal(filepath.Join(a.cfg.Dir, m.ID, name))
	if err != nil && m.State == Stored {
		content, size, err = a.openStored(ctx, m, name)
	}
	switch {
	case errors.Is(err, os.ErrNotExist) && kind != thumbnailFile:
		return nil, missingFile(p)
	case errors.Is(err, os.ErrNotExist):
		return nil, ErrNotFound
	case err != nil:
		return nil, err
	case kind != thumbnailFile:
		if err := checkSize(p, size); err != nil {
			content.Close()
			return nil, err
		}
	}
	f := &File{ReadSeekCloser: content, MediaType: mediaType, Tag: p.SHA256, Ended: m.Ended.Time}
	subject := m.Room + "-" + p.Publication
	if kind == composedFile { // it can be replaced, so a client must not validate it by that time
		subject, f.Ended = m.Room, time.Time{}
	}
	f.Name = fmt.Sprintf("%s-%s-%s", subject, m.Started.UTC().Format("20060102T150405Z"), name)
	return f, nil
}

func openLocal(name string) (content io.ReadSeekCloser, size int64, err error) {
	f, err := osfile.Open(name)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

func (a *Archive) openStored(ctx context.Context, m *Manifest, name string) (content io.ReadSeekCloser, size int64, err error) {
	if !a.cfg.inStore(m) {
		return nil, 0, a.reportOtherStore(m)
	}
	object, err := a.cfg.Store.Open(ctx, m.key(name))
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrStore, err)
	}
	return object, object.Size, nil
}
