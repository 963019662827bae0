package control

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

var errTooManyDownloads = problem.Newf("overloaded", "The node has too many downloads for its limit on open files.")

// downloadLimiter limits the downloads of recordings. Each holds a file descriptor, for its file or
// its connection to the store, which running recordings and the registry need too.
type downloadLimiter struct {
	open     chan struct{} // a semaphore, which also counts evicted downloads until they end
	tenantOf func(room string) string

	mu       sync.Mutex // guards the rest
	arrivals uint64
	count    int
	shares   fairshare.Shares
	byHolder map[fairshare.Holder][]*download // oldest first
}

type download struct {
	holder fairshare.Holder // the address, with the tenant and room of the recording; a signed URL names no caller
	cancel context.CancelFunc
	number uint64 // in the order of arrival
}

func newDownloadLimiter(limit int, tenantOf func(room string) string) *downloadLimiter {
	return &downloadLimiter{open: make(chan struct{}, limit), tenantOf: tenantOf, byHolder: map[fairshare.Holder][]*download{}}
}

// limit runs serve as a download. An eviction ends the request's context and fails a blocked write.
func (l *downloadLimiter) limit(serve recordingHandler) recordingHandler {
	return func(w http.ResponseWriter, r *api.Request, found record.Found) error {
		evicted, evict := context.WithCancel(context.WithoutCancel(r.Context()))
		defer evict()
		d := &download{holder: fairshare.Holder{Subnet: r.Subnet(), Credential: l.tenantOf(found.Room), Identity: found.Room}, cancel: evict}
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

// admit counts a download. At the limit it evicts the newest one of those with the largest share,
// and returns false if that is d.
func (l *downloadLimiter) admit(d *download) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arrivals++
	d.number = l.arrivals
	l.byHolder[d.holder] = append(l.byHolder[d.holder], d)
	l.shares.Add(d.holder)
	l.count++
	if l.count <= cap(l.open) {
		return true
	}
	victim, largest := d, l.shares.Of(d.holder)
	for holder, downloads := range l.byHolder {
		newest, share := downloads[len(downloads)-1], l.shares.Of(holder)
		if share > largest || share == largest && newest.number > victim.number {
			victim, largest = newest, share
		}
	}
	victim.cancel()
	l.removeLocked(victim)
	return victim != d
}

func (l *downloadLimiter) remove(d *download) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(d)
}

func (l *downloadLimiter) removeLocked(d *download) {
	downloads := l.byHolder[d.holder]
	i := slices.Index(downloads, d)
	if i < 0 { // it was evicted
		return
	}
	l.count--
	l.shares.Remove(d.holder)
	if len(downloads) == 1 {
		delete(l.byHolder, d.holder)
	} else {
		l.byHolder[d.holder] = slices.Delete(downloads, i, i+1)
	}
}
