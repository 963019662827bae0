package packager

import (
	"context"
	"strings"
	"time"
)

const (
	maxWaiters = 20000
	// multivariantWait covers maxStartup and the media that a player needs to start.
	multivariantWait = maxStartup + 4*time.Second
)

// wait calls look after each update until it returns bytes or an error, for at most limit.
// Zero means three target durations (RFC 8216bis section 6.2.5.2).
func (w *window) wait(ctx context.Context, limit time.Duration, look func() ([]byte, error)) ([]byte, error) {
	var timeout <-chan time.Time
	for {
		w.mu.RLock()
		b, err := look()
		changed, stopped, target := w.changed, w.stopped, w.target
		w.mu.RUnlock()
		if b != nil || err != nil {
			return b, err
		}
		if stopped != nil {
			return nil, stopped
		}
		if timeout == nil {
			select {
			case w.waiters <- struct{}{}:
				defer func() { <-w.waiters }()
			default:
				return nil, ErrTooManyWaiters
			}
			if limit == 0 {
				limit = 3 * target
			}
			timeout = time.After(limit)
		}
		select {
		case <-changed:
		case <-timeout:
			return nil, ErrTimeout
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// multivariantPlaylist implements Packager.Multivariant.
func (w *window) multivariantPlaylist(ctx context.Context) ([]byte, error) {
	return w.wait(ctx, multivariantWait, func() ([]byte, error) { return w.multivariant, nil })
}

// mediaPlaylist implements Packager.Playlist.
func (w *window) mediaPlaylist(ctx context.Context, name string, sequence, index int) ([]byte, error) {
	return w.wait(ctx, 0, func() ([]byte, error) {
		b := w.playlists[name]
		switch {
		case b == nil:
			return nil, ErrNotFound
		case w.ended || sequence < 0 && index < 0:
			return b, nil
		case sequence < 0:
			return nil, ErrTooFarAhead
		}
		for _, r := range w.renditions {
			if r.Name != strings.TrimSuffix(name, playlistSuffix) {
				continue
			}
			if r.has(sequence, index) {
				return b, nil
			}
			if r.tooFarAhead(sequence, index) {
				return nil, ErrTooFarAhead
			}
		}
		return nil, nil
	})
}

// object implements Packager.Object.
func (w *window) object(ctx context.Context, name string) ([]byte, error) {
	return w.wait(ctx, 0, func() ([]byte, error) {
		if o, ok := w.objects[name]; ok {
			return o.bytes(), nil
		}
		if w.ended || !w.hints[name] {
			return nil, ErrNotFound
		}
		return nil, nil
	})
}

// isSegment reports whether a name is that of a stored segment.
func (w *window) isSegment(name string) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.objects[name].part == wholeSegment
}
