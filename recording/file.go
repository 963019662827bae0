package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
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
)

// File opens part n of a recording. Reads from the store also use ctx. It returns
// ErrNotFound, ErrBusy if the recording is not finished, ErrStore or ErrDamaged. The
// error for a missing file matches both ErrDamaged and ErrNotFound.
func (a *Archive) File(ctx context.Context, id string, n int) (*File, error) {
	f, err := a.open(ctx, id, n, mediaFile)
	if errors.Is(err, ErrDamaged) && errors.Is(err, ErrNotFound) && a.hideIfGone(ctx, id) {
		return nil, ErrNotFound
	}
	a.recordDamage(id, n, err)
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
	if err := a.await(ctx, func() bool { return a.entries[id] == nil || a.entries[id].holds == 0 }); err != nil {
		return nil, err
	}
	if m, err = a.Info(id); err != nil {
		return nil, err
	}
	return a.openPart(ctx, &m, n, kind)
}

func (a *Archive) openPart(ctx context.Context, m *Manifest, n int, kind fileKind) (*File, error) {
	switch {
	case m.State == Recording || m.State == Finishing:
		return nil, ErrBusy
	case n < 0 || n >= len(m.Parts), kind == thumbnailFile && m.Parts[n].Thumbnail == "":
		return nil, ErrNotFound
	}
	p := &m.Parts[n]
	name, mediaType := p.File, p.MediaType()
	if kind == thumbnailFile {
		name, mediaType = p.Thumbnail, thumbnailType
	}
	content, size, err := openLocal(filepath.Join(a.cfg.Dir, m.ID, name))
	if err != nil && m.State == Stored {
		content, size, err = a.openStored(ctx, m, name)
	}
	switch {
	case errors.Is(err, os.ErrNotExist) && kind == mediaFile:
		return nil, missingFile(p)
	case errors.Is(err, os.ErrNotExist):
		return nil, ErrNotFound
	case err != nil:
		return nil, err
	case kind == mediaFile:
		if err := checkSize(p, size); err != nil {
			content.Close()
			return nil, err
		}
	}
	return &File{
		ReadSeekCloser: content, MediaType: mediaType, Tag: p.SHA256, Ended: m.Ended.Time,
		Name: fmt.Sprintf("%s-%s-%s-%s", m.Room, p.Publication, m.Started.UTC().Format("20060102T150405Z"), name),
	}, nil
}

func openLocal(name string) (content io.ReadSeekCloser, size int64, err error) {
	f, err := os.Open(name)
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
	if !a.inStore(m) {
		return nil, 0, errOtherStore(m)
	}
	object, err := a.cfg.Store.Open(ctx, m.key(name))
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrStore, err)
	}
	return object, object.Size, nil
}
