// Package admit takes a client of another protocol through the stages that the HTTP API
// applies to an offer: authorization, placement and admission.
package admit

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Stages holds the components that decide about a client.
type Stages struct {
	Node      *node.Node
	Placer    *placement.Placer
	Gate      *gate.Gate
	Analytics *analytics.Collector // may be nil
	// ProblemOf is api.ProblemOf.
	ProblemOf func(error) (t problem.Type, detail string)
	// Refuse is api.Server.Refuse. It counts and logs a refusal, and returns what to tell the client.
	Refuse func(protocol string, role session.Role, room string, from netip.Addr, err error) (status int, text string)
}

// Client is an authorized client.
type Client struct {
	bridge.Request
	// Resumed is set if the client has been in the room since before this session, so that the
	// room's lock does not apply. Query is then what a draining node gave it, or nil.
	Resumed bool
	Query   url.Values

	caller access.Principal
	grant  auth.Grant
}

// Owner returns who is charged for the client's memory.
func (c Client) Owner() memory.Owner {
	return memory.Owner{Holder: c.caller.Holder(c.Room, ratelimit.Subnet(c.Remote)), Room: c.Room}
}

// Authorize checks the names and the key of a request.
func (s *Stages) Authorize(ctx context.Context, r bridge.Request, grant auth.Grant) (Client, error) {
	if err := s.Node.CheckRegistry(); err != nil {
		return Client{}, err
	}
	if !name.Valid(r.Room) || r.Publication != "" && !name.Valid(r.Publication) {
		return Client{}, problem.Newf("not-found", "The name of a room or publication has 1 to 64 ASCII letters, digits, dots, underscores or hyphens.")
	}
	if a := s.Gate.Access; a.IsSecretRoom(ctx, r.Room, r.Key) || a.IsSecret(ctx, r.Publication, r.Key) {
		return Client{}, problem.Newf("not-found", "The stream key is in the place of a name. Use rtmp://HOST/ROOM/KEY, or the SRT stream ID publish:ROOM:KEY.")
	}
	var credentials access.Credentials
	credentials.Token, credentials.Kind = auth.Bearer([]string{"Bearer " + r.Key}, false)
	caller, err := s.Gate.Access.Offer(ctx, credentials, r.Room, grant)
	if err != nil {
		return Client{}, err
	}
	if room, _ := s.Node.Registry.Room(r.Room); room.E2EE {
		return Client{}, problem.Encrypted(strings.ToUpper(r.Protocol))
	}
	return Client{Request: r, caller: caller, grant: grant}, nil
}

// Place calls connect with the node that should serve an offer. It retries for
// placement.OfferTimeout while that node is unreachable.
func (s *Stages) Place(ctx context.Context, o placement.Offer, connect func(ctx context.Context, node string) error) error {
	if !s.Node.Clustered() {
		return connect(ctx, s.Node.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, placement.OfferTimeout)
	defer cancel()
	for {
		node, err := s.Placer.Place(ctx, o)
		if err == nil {
			err = connect(ctx, node)
		}
		switch {
		case errors.Is(err, noderpc.ErrUnreachable):
			if retry.Sleep(ctx, 50*time.Millisecond) == nil {
				continue
			}
		case errors.Is(err, context.DeadlineExceeded):
			return errors.Join(cluster.ErrNoLeader, err)
		}
		return err
	}
}

// Open admits a client and calls open, which creates its session with the labels. open is called
// again if it finds the room or the node full and a place can be freed.
func (s *Stages) Open(ctx context.Context, c Client, open func(session.Labels) error) error {
	if !c.Resumed {
		if err := s.Gate.CheckLock(ctx, c.caller, c.Room); err != nil {
			return err
		}
	}
	target := access.Target{Room: c.Room, Publication: c.Publication, Action: c.grant}
	return s.Gate.Admit(ctx, c.caller, target, ratelimit.Subnet(c.Remote), func(labels session.Labels) error {
		labels.Protocol = c.Protocol
		defer s.Analytics.ExpectClient(labels, c.Remote, c.Agent, c.Query)()
		return s.Gate.TakePlace(ctx, labels, func() error { return open(labels) })
	})
}
