package media

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/whep"
)

const retryInterval = 50 * time.Millisecond

// place sends an offer to the node that should serve it, unless that is this node. It
// retries while that node is unreachable, because encoders give up at the first error.
func (e *Endpoints) place(w http.ResponseWriter, r *api.Request) (served bool, err error) {
	if r.Caller.Public { // set here, because placement may already respond with not-live
		w.Header().Set("Sluice-Access", "public")
	}
	target := targetOf(r)
	room, _ := e.Node.Registry.Room(target.Room)
	if target.Action == auth.Subscribe && room.HLS {
		w.Header().Set("Sluice-Fallback", "hls") // spares players of other rooms a request to find out
	}
	if room.E2EE {
		w.Header().Set("Sluice-Encryption", "sframe") // a client without the key can stop before it sends media
	}
	if !e.Node.Clustered() {
		return false, nil
	}
	offer := placement.Offer{Room: target.Room, Publication: target.Publication, Viewer: target.Action == auth.Subscribe, Hops: r.Hops()}
	offer.Regions = []string{r.URL.Query().Get("region"), e.Regions.Lookup(httpx.RemoteAddr(r.Request))}
	offer.Preview = e.isPreview(r)
	offer.Group = r.URL.Query().Get(whep.BudgetParameter)
	if offer.Viewer {
		offer.Rate = func() int64 { return e.WHEP.Rooms.ExpectedRate(playbackOf(r)) }
	}
	ctx, cancel := context.WithTimeout(r.Context(), placement.OfferTimeout)
	defer cancel()
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	for {
		node, err := e.Placer.Place(ctx, offer)
		if err == nil && node == e.Node.ID {
			return false, nil
		}
		if err == nil {
			err = e.sendTo(ctx, w, r, node)
		}
		unreachable := errors.Is(err, noderpc.ErrUnreachable)
		if errors.Is(err, cluster.ErrNoLeader) || errors.Is(err, context.DeadlineExceeded) && !unreachable {
			w.Header().Set("Retry-After", "1") // the client has already waited here
			return false, errors.Join(cluster.ErrNoLeader, err)
		}
		if !unreachable {
			return true, err
		}
		offer.Group = "" // a separate budget is better than no session
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return false, err
		}
	}
}

// sendTo redirects an offer to a node that has its own URL, and otherwise proxies it.
// After noderpc.ErrUnreachable nothing has been written and the body can be read again.
func (e *Endpoints) sendTo(ctx context.Context, w http.ResponseWriter, r *api.Request, node string) error {
	if err := noderpc.CheckHops(r.Request); err != nil {
		return err
	}
	issueTicket := func() (string, bool) { return e.Access.Redirects.Issue(r.Caller, targetOf(r), node, r.Hops()+1) }
	// The content security policy of this node's pages does not allow another origin.
	if m, known := e.Node.Member(node); known && m.URL != "" && r.Hops() == 0 && !httpx.IsSameOrigin(r.Request) {
		if ticket, ok := issueTicket(); ok {
			// A redirect to a failed node would stop an encoder that could have waited here.
			if err := e.Placer.Ping(ctx, node); err != nil {
				return err
			}
			w.Header().Set("Location", redirectURL(m.URL, r.Request, ticket))
			w.Header().Set("Content-Length", "0")
			w.WriteHeader(http.StatusTemporaryRedirect)
			return nil
		}
	}
	body, err := r.ReadBody(w)
	if err != nil {
		return err
	}
	out := httpx.WithBody(r.Request, body)
	if redirectTicket(out) != "" { // valid only on this node; the room has moved since it was issued
		if ticket, ok := issueTicket(); ok {
			out.URL = new(*out.URL)
			out.URL.RawQuery = queryWithTicket(out, ticket)
		}
	}
	return e.Proxy.Forward(w, out, node)
}

// redirectTicket returns the redirect ticket in a request's URL, or "".
func redirectTicket(r *http.Request) string {
	if !strings.Contains(r.URL.RawQuery, api.TicketParam+"="+access.RedirectPrefix) {
		return ""
	}
	return r.URL.Query().Get(api.TicketParam)
}

// redirectURL returns the request's URL at another node, with a ticket in place of its credentials.
func redirectURL(base string, r *http.Request, ticket string) string {
	return strings.TrimRight(base, "/") + r.URL.EscapedPath() + "?" + queryWithTicket(r, ticket)
}

func queryWithTicket(r *http.Request, ticket string) string {
	query := r.URL.Query()
	query.Del("token")
	query.Set(api.TicketParam, ticket)
	return query.Encode()
}
