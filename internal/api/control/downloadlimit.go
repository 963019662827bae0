package control

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/room/record"
)

var errTooManyDownloads = problem.Newf("overloaded", "The node has too many downloads for its limit on open files.")

// downloadLimiter limits the downloads of recordings. Each holds a file descriptor, for its file or
// its connection to the store, which running recordings and the registry need too.
type downloadLimiter struct {
	open chan struct{} // a semaphore, which also counts evicted downloads until they end

	mu       sync.Mutex // guards the rest
	count    int
	bySubnet map[netip.Addr][]*download // oldest first
}

type download struct {
	subnet netip.Addr
	cancel context.CancelFunc
}

func newDownloadLimiter(limit int) *downloadLimiter {
	return &downloadLimiter{open: make(chan struct{}, limit), bySubnet: map[netip.Addr][]*download{}}
}

// limit runs serve as a download. An eviction ends the request's context and fails a blocked write.
func (l *downloadLimiter) limit(serve recordingHandler) recordingHandler {
	return func(w http.ResponseWriter, r *api.Request, found record.Found) error {
		evicted, evict := context.WithCancel(context.WithoutCancel(r.Context()))
		defer evict()
		d := &download{r.Subnet(), evict}
		if !l.admit(d) {
			return errTooManyDownloads
		}
		defer l.remove(d)
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		context.AfterFunc(evicted, cancel)
		select {
		case l.open <- struct{}{}:
			defer func() { <-l.open }()
		case <-ctx.Done():
			return errTooManyDownloads
		}
		defer httpx.AbortWrites(evicted, w)()
		r.Request = r.WithContext(ctx)
		return serve(w, r, found)
	}
}

// admit counts a download. At the limit it evicts the newest one of the subnet that has the most,
// and returns false unless that has more than the subnet of d would have.
func (l *downloadLimiter) admit(d *download) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count >= cap(l.open) {
		var most []*download
		for _, downloads := range l.bySubnet {
			if len(downloads) > len(most) {
				most = downloads
			}
		}
		if len(most) <= len(l.bySubnet[d.subnet])+1 {
			return false
		}
		victim := most[len(most)-1]
		victim.cancel()
		l.removeLocked(victim)
	}
	l.bySubnet[d.subnet] = append(l.bySubnet[d.subnet], d)
	l.count++
	return true
}

func (l *downloadLimiter) remove(d *download) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(d)
}

func (l *downloadLimiter) removeLocked(d *download) {
	downloads := l.bySubnet[d.subnet]
	i := slices.Index(downloads, d)
	if i < 0 { // it was evicted
		return
	}
	l.count--
	if len(downloads) == 1 {
		delete(l.bySubnet, d.subnet)
	} else {
		l.bySubnet[d.subnet] = slices.Delete(downloads, i, i+1)
	}
}
