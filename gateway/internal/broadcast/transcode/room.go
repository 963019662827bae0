package transcode

import (
	"context"
	"maps"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// pollInterval is how often a room's sources are measured and its timeouts checked.
const pollInterval = 250 * time.Millisecond

// room transcodes the local publications of one room, on its own goroutine.
type room struct {
	service      *Service
	name         string
	changed      chan struct{} // capacity 1
	publications map[string]*publication

	// Guarded by Service.mu.
	statuses map[string]Status
	rungs    int
	recheck  bool // the service has seen a change, which run may have missed when it ends
}

func (r *room) wake() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// run follows the room until ctx is done or there is nothing to transcode.
func (r *room) run(ctx context.Context) {
	follower, err := r.service.cfg.Rooms.Follow(r.name)
	if err != nil { // the node is stopping
		return
	}
	defer follower.Close()
	defer r.reconcile(ctx, nil)
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if gone, _ := follower.Gone(); gone || !r.reconcile(ctx, follower.Offers()) {
			return
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		case <-r.changed:
		case <-follower.Changed():
		}
	}
}

// reconcile transcodes the local publications among offers, and stops all others. It
// reports whether there are any.
func (r *room) reconcile(ctx context.Context, offers []sfu.Offer) bool {
	local := make(map[string]sfu.Offer, len(offers))
	for _, o := range offers {
		if len(o.Path) == 0 && r.service.covers(r.name, o.Publication) {
			local[o.Publication] = o
		}
	}
	maps.DeleteFunc(r.publications, func(name string, p *publication) bool {
		_, ok := local[name]
		if !ok {
			p.close()
			p.setStatus(newStatus(Idle, ""))
		}
		return !ok
	})
	statuses, rungs := make(map[string]Status, len(local)), 0
	for name, o := range local {
		p := r.publications[name]
		if p == nil {
			p = &publication{service: r.service, key: key{r.name, name}, wake: r.wake, log: r.service.cfg.Log.With("room", r.name, "publication", name)}
			r.publications[name] = p
		}
		p.reconcile(ctx, o, time.Now())
		statuses[name], rungs = p.status, rungs+p.countRungs()
	}
	r.service.mu.Lock()
	defer r.service.mu.Unlock()
	r.statuses, r.rungs = statuses, rungs
	return len(local) > 0
}
