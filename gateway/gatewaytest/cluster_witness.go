//go:build linux

package gatewaytest

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Witness continuously polls all nodes for the owners of some rooms, and detects
// responses that name different owners for the same epoch.
type Witness struct {
	end  context.CancelFunc
	work sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	owners    map[string]map[uint64]string
	conflicts []string
	responses int
}

// Watch starts a Witness that runs until Stop or the end of the test.
func (c *Cluster) Watch(rooms ...string) *Witness {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	w := &Witness{end: cancel, owners: map[string]map[uint64]string{}}
	for _, room := range rooms {
		w.owners[room] = map[uint64]string{}
	}
	for _, n := range c.Nodes {
		w.work.Go(func() {
			for ctx.Err() == nil {
				for _, room := range rooms {
					reqCtx, cancel := context.WithTimeout(ctx, time.Second)
					p, err := n.Placement(reqCtx, room)
					cancel()
					if err == nil && p.Owner != "" {
						w.record(n.Name, room, p)
					}
				}
				select {
				case <-time.After(50 * time.Millisecond):
				case <-ctx.Done():
				}
			}
		})
	}
	c.t.Cleanup(func() { w.Stop() })
	return w
}

func (w *Witness) record(from, room string, p Placement) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.responses++
	before, known := w.owners[room][p.Epoch]
	if known && before != p.Owner {
		w.conflicts = append(w.conflicts, fmt.Sprintf("%s says that %s has epoch %d of %s, which is %s's", from, p.Owner, p.Epoch, room, before))
	}
	w.owners[room][p.Epoch] = p.Owner
}

// Stop stops polling and returns the number of responses and the conflicts among them.
func (w *Witness) Stop() (answers int, wrong []string) {
	w.end()
	w.work.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.responses, w.conflicts
}
