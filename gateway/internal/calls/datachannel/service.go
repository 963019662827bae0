// Package datachannel carries a room's messages on the data channels of its WHIP and WHEP
// sessions.
//
// A node follows the log of a room once, on the room's owner, for all of its channels in
// that room (see feed). Each channel reads from that copy at its own pace, and sends its
// client's messages to the owner.
package datachannel

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// minWriteInterval is the shortest time between two batches of messages to one client, so
// that the messages of a busy room share packets.
const minWriteInterval = 10 * time.Millisecond

// Config configures a Service.
type Config struct {
	Node    *node.Node
	RPC     *noderpc.RPC
	RoomLog *roomlog.Log
	Access  *access.Authority
	Memory  *memory.Ledger
	// Problem converts an error to the JSON object that a client receives.
	Problem func(error) any
	Log     *slog.Logger
}

// Service implements session.DataHandler. Its goroutines end with the channels.
type Service struct {
	owner   *owner
	access  *access.Authority
	memory  *memory.Ledger
	history func(room string) int

	mu       sync.Mutex // guards the fields below and feed.users
	feeds    map[string]*feed
	channels int
}

// New returns a Service and registers its RPC handlers.
func New(cfg Config) *Service {
	return &Service{owner: newOwner(cfg), access: cfg.Access, memory: cfg.Memory, history: cfg.RoomLog.HistorySize, feeds: map[string]*feed{}}
}

// AcceptsData implements session.DataHandler. A client that may publish or play with a token may
// also read the room's events, but an anonymous viewer of a public room may not.
func (*Service) AcceptsData(p session.DataPeer) bool { return !access.AdmissionOf(p.Labels).IsPublic() }

// ServeData implements session.DataHandler.
func (s *Service) ServeData(p session.DataPeer, c session.DataChannel) {
	f := s.acquire(p.Labels.Room, memory.AccountOf(p.Labels.Value).Owner())
	defer s.release(f)
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // a channel belongs to no request
	var wg sync.WaitGroup
	wg.Go(func() {
		defer c.Close()
		sendMessages(ctx, c, f, s.history(p.Labels.Room))
	})
	wg.Go(func() {
		defer c.Close()
		s.serveCommands(ctx, p, c)
	})
	<-c.Done()
	cancel()
	wg.Wait()
}

// sendMessages sends the history and all later messages, until the channel closes or the
// room ends.
func sendMessages(ctx context.Context, c session.DataChannel, f *feed, history int) {
	r := reader{feed: f, history: history}
	for {
		batch, more := r.take()
		for _, text := range batch {
			err := c.Write(text)
			if errors.Is(err, session.ErrMessageTooLarge) {
				err = c.Write(f.missedEvent())
			}
			if err != nil {
				return
			}
		}
		if more == nil || len(batch) > 0 && retry.Sleep(ctx, minWriteInterval) != nil {
			return
		}
		select {
		case <-more:
		case <-ctx.Done():
			return
		}
	}
}

// serveCommands executes the client's commands until the channel closes or the client
// exceeds a limit.
func (s *Service) serveCommands(ctx context.Context, p session.DataPeer, c session.DataChannel) {
	commands := events.NewCommands(events.Socket{
		Send:    func(d events.Draft) (events.Event, error) { return s.send(ctx, p, d) },
		Problem: s.owner.problemOf,
	})
	for {
		message, isText, err := c.Read()
		var reply []byte
		switch {
		case errors.Is(err, session.ErrMessageTooLarge):
			err = &problem.Error{Type: "too-large", Detail: "A message on a data channel is at most 64 KiB."}
		case err != nil:
			return
		default:
			reply, err = commands.Execute(message, isText)
		}
		if err != nil {
			if reply, err = commands.Refusal(err); err == nil {
				_ = c.Write(reply) // the channel closes anyway
			}
			return
		}
		if c.Write(reply) != nil {
			return
		}
	}
}

// send posts a message in the name of the session's current token.
func (s *Service) send(ctx context.Context, p session.DataPeer, d events.Draft) (events.Event, error) {
	grant := auth.Subscribe
	if p.Role == session.RolePublisher {
		grant = auth.Publish
	}
	// The session outlives a password change; the right to post does not.
	caller, err := s.access.CheckSession(p.Session, p.Labels, grant)
	if err != nil {
		return events.Event{}, fmt.Errorf("datachannel: %w", err)
	}
	body := d.Body
	d.Body = nil
	return s.owner.send(ctx, sendRequest{
		Room: p.Labels.Room, Draft: d, Body: body, Holder: memory.AccountOf(p.Labels.Value).Owner().Holder,
		Identity: caller.Identity, Name: caller.Name, Claimed: caller.Claimed, Sender: caller.Sender(ratelimit.Subnet(p.Remote)),
	})
}

// acquire returns the feed of a room, and starts it for the room's first channel, whose caller
// pays for it.
func (s *Service) acquire(room string, payer memory.Owner) *feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.feeds[room]
	if f == nil || f.hasEnded() { // the channels of an ended room are about to close
		f = newFeed(room, s.memory.Open(payer, memory.Events))
		ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // it is shared by channels
		var wg sync.WaitGroup
		wg.Go(func() { s.owner.follow(ctx, room, f.add) })
		f.stop = func() {
			cancel()
			wg.Wait()
			f.account.Close()
		}
		s.feeds[room] = f
	}
	f.users++
	s.channels++
	return f
}

// release stops a feed after its last channel.
func (s *Service) release(f *feed) {
	s.mu.Lock()
	f.users--
	s.channels--
	unused := f.users == 0
	if unused && s.feeds[f.room] == f {
		delete(s.feeds, f.room)
	}
	s.mu.Unlock()
	if unused {
		f.stop()
	}
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	s.mu.Lock()
	channels := s.channels
	s.mu.Unlock()
	metrics.Gauge(out, "sluice_data_channels", "Open data channels of WHIP and WHEP sessions.", channels)
}
