package conformance

import (
	"net/http"
	"strconv"
	"sync"
)

// floodWorkers is the number of concurrent requests in a flood.
const floodWorkers = 16

// tooMany matches the statuses with which a server throttles clients.
var tooMany = Is(http.StatusTooManyRequests, http.StatusServiceUnavailable)

// flood sends up to n requests concurrently and returns the first response whose status
// is in wanted, or nil. Sessions that it creates are deleted when the check ends.
func (t *T) flood(n int, request func(int) Request, wanted Codes) *Response {
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex // guards the variables below
		next    int
		found   *Response
		created []string
	)
	take := func() (int, bool) {
		mu.Lock()
		defer mu.Unlock()
		next++
		return next - 1, found == nil && next <= n
	}
	for range floodWorkers {
		wg.Go(func() {
			for i, ok := take(); ok; i, ok = take() {
				q := request(i)
				r, err := t.Try(q)
				if err == nil && isRedirect(r.Status) && r.Location() != "" {
					q.URL = r.Location()
					r, err = t.Try(q)
				}
				if err != nil { // an overloaded server may refuse connections, which is not checked here
					continue
				}
				mu.Lock()
				if at := r.Location(); at != "" && r.Status == http.StatusCreated {
					created = append(created, at)
				}
				if found == nil && wanted(r.Status) {
					found = r
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Cleanup(func() { t.deleteAll(created) })
	return found
}

// deleteAll deletes the sessions concurrently.
func (t *T) deleteAll(urls []string) {
	var wg sync.WaitGroup
	work := make(chan string)
	for range floodWorkers {
		wg.Go(func() {
			for at := range work {
				t.cleanupSession(at)
			}
		})
	}
	for _, at := range urls {
		work <- at
	}
	close(work)
	wg.Wait()
}

// wantRetryAfter checks that r has a Retry-After of at least one second.
func (t *T) wantRetryAfter(r *Response) {
	got := r.Header.Get("Retry-After")
	if n, err := strconv.Atoi(got); err != nil || n < 1 {
		t.Errorf("expected Retry-After of a second or more on the %d, got %q", r.Status, got)
	}
}
