package gate

import (
	"context"
	"net/netip"
	"sync"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// ErrGaveWay is the cause of a context whose work has had to give way to another caller's.
var ErrGaveWay = problem.New("overloaded")

// Work is a source, a destination or a mix that is about to start.
type Work struct {
	access.Target        // a destination subscribes, and the others publish
	Holder        string // see access.Stored
	Size          int64  // the bytes that it holds beyond those of a client's session
	// End stops the work when it has to give way, for memory or on the link. It must not wait.
	End func()
}

// Pass is the admission of stored work, which lasts until Close.
type Pass struct {
	// Labels are those of the work's session, if it opens one. They lead to its account.
	Labels session.Labels

	started, releaseQuota, releaseLink func()
}

// AdmitWork applies the checks of Admit to stored work, before it dials or starts anything.
func (g *Gate) AdmitWork(ctx context.Context, w Work) (*Pass, error) {
	playback := sfu.Playback{Room: w.Room, Publication: w.Publication}
	r, err := g.reserve(ctx, access.Stored(w.Holder), w.Target, netip.Addr{}, playback, w.Size)
	if err != nil {
		return nil, err
	}
	r.releaseLoad() // a server that stalls takes no CPU time
	memory.AccountOf(r.labels.Value).OnEnd(w.End)
	p := &Pass{Labels: r.labels, releaseQuota: r.releaseQuota, releaseLink: r.releaseLink}
	p.started = sync.OnceFunc(func() {
		if w.Action == auth.Subscribe {
			p.releaseLink = g.Link.Attach(r.labels, func() sfu.Flow { return g.Rooms.ExpectedFlow(playback) }, w.End)
		}
	})
	return p, nil
}

// Started tells the link that a destination is live. Only then does it displace others, so that
// one that cannot connect costs nobody a place. Close must not run at the same time.
func (p *Pass) Started() { p.started() }

// Close releases everything. Call it when the work has stopped.
func (p *Pass) Close() {
	p.releaseLink()
	p.releaseQuota()
}
