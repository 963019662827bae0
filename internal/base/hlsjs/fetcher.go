package hlsjs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"
)

const (
	fetchTimeout = 10 * time.Second // with retryPause, within the write timeout of the request that waits
	retryPause   = time.Second      // so that clients cannot make the node flood the host
	maxFileSize  = 4 << 20          // bytes; several times the pinned files
)

// Fetcher downloads hls.js when it is first needed, and keeps it in memory. It is safe for concurrent use.
type Fetcher struct {
	URL       string
	Integrity string            // the hashes of the files that it accepts, as in [Integrity]
	Transport http.RoundTripper // nil for the default
	Log       *slog.Logger

	mu   sync.Mutex // guards last
	last *download
}

// download is one attempt. Its other fields are set before done is closed.
type download struct {
	done  chan struct{}
	file  []byte
	err   error
	ended time.Time
}

func (d *download) hasFailed() bool {
	select {
	case <-d.done:
		return d.err != nil
	default:
		return false
	}
}

// Get returns the file, which the caller must not change. Concurrent calls share one download, and
// a call after a failure tries again.
func (f *Fetcher) Get(ctx context.Context) ([]byte, error) {
	f.mu.Lock()
	previous := f.last
	if previous == nil || previous.hasFailed() {
		f.last = &download{done: make(chan struct{})}
	}
	d := f.last
	f.mu.Unlock()

	if d != previous {
		f.run(context.WithoutCancel(ctx), d, previous) // other callers depend on it
	}
	select {
	case <-d.done:
		return d.file, d.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// run completes d. It logs only the first failure, because every client can cause another.
func (f *Fetcher) run(ctx context.Context, d, failed *download) {
	defer close(d.done)
	if failed != nil {
		time.Sleep(time.Until(failed.ended.Add(retryPause)))
	}
	d.file, d.err = f.fetch(ctx)
	d.ended = time.Now()
	if d.err != nil && failed == nil {
		f.Log.Warn("hls.js cannot be fetched, so the player has only the browser's own HLS: check --hlsjs-url, or build with make", "err", d.err)
	}
}

func (f *Fetcher) fetch(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.URL, nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	resp, err := (&http.Client{Transport: f.Transport}).Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err // the URL may contain a secret
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d", resp.StatusCode)
	}
	file, err := io.ReadAll(io.LimitReader(resp.Body, maxFileSize))
	if err != nil {
		return nil, err
	}
	if !hasIntegrity(file, f.Integrity) {
		return nil, fmt.Errorf("the file is not dist/hls.min.js of hls.js %s: its hash differs", Version)
	}
	return file, nil
}
