//go:build linux

package gatewaytest

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// Claims continuously claims new rooms on some nodes, as arriving publishers do.
type Claims struct {
	end  context.CancelFunc
	work sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	taken []ClaimTaken
}

// ClaimTaken is the outcome of one claim.
type ClaimTaken struct {
	From   string
	Begun  time.Time
	Took   time.Duration
	Status int // 0 if there was no response
	Err    error
}

// claimInterval is the pause between two claims on a node.
const claimInterval = 100 * time.Millisecond

// Claiming claims rooms on the given nodes until Stop or the end of the test.
func (c *Cluster) Claiming(prefix string, nodes ...*Member) *Claims {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	l := &Claims{end: cancel}
	for _, n := range nodes {
		l.work.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				reqCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
				began := time.Now()
				status, _, err := c.Claim(reqCtx, n.URL, fmt.Sprintf("%s-%s-%d", prefix, n.Name, i))
				cancel()
				if ctx.Err() != nil {
					return
				}
				l.mu.Lock()
				l.taken = append(l.taken, ClaimTaken{n.Name, began, time.Since(began), status, err})
				l.mu.Unlock()
				select {
				case <-time.After(claimInterval):
				case <-ctx.Done():
				}
			}
		})
	}
	c.t.Cleanup(func() { l.Stop() })
	return l
}

// Stop stops claiming and returns the claims in order of completion.
func (l *Claims) Stop() []ClaimTaken {
	l.end()
	l.work.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.taken
}

// Away returns the longest time without a successful claim, and the numbers of
// successful and failed claims.
func Away(all []ClaimTaken) (longest time.Duration, granted, refused int) {
	var last time.Time
	for i, c := range all {
		end := c.Begun.Add(c.Took)
		if i == 0 {
			last = c.Begun
		}
		if c.Status != http.StatusCreated {
			refused++
			continue
		}
		granted++
		longest = max(longest, end.Sub(last))
		last = end
	}
	if n := len(all); n > 0 {
		longest = max(longest, all[n-1].Begun.Add(all[n-1].Took).Sub(last))
	}
	return longest, granted, refused
}
