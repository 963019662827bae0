package gateway

import (
	"context"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway/load"
	"github.com/sluicemedia/sluice/internal/drain"
	"github.com/sluicemedia/sluice/internal/problem"
)

// Reconnect asks the client of the session at a path, "/s/" and its ID, to reconnect.
func (g *Gateway) Reconnect(path, url string) (notified bool, err error) {
	id := strings.TrimPrefix(path, "/s/")
	if _, err := g.whip.Events(id); err == nil {
		return g.whip.Reconnect(id, url)
	}
	return g.whep.Reconnect(id, url)
}

// Routes returns "METHOD /path" for every route.
func (g *Gateway) Routes() (list []string) {
	for _, r := range g.api.Routes() {
		list = append(list, r.Method+" "+r.Path)
	}
	return list
}

// ProblemNames returns the names of the problem types.
func ProblemNames() (names []string) {
	for _, t := range problem.Types() {
		names = append(names, t.Name)
	}
	return names
}

// ParseFile reads the text of a configuration file.
func ParseFile(text []byte) (map[string]string, error) {
	file, err := parseFile("test.yaml", text)
	return file.values, err
}

// FromValues builds a Config from the text values of settings.
var FromValues = fromValues

// StopTime limits the wait for running requests.
const StopTime = httpStopTimeout

// Watch replaces the node's load measurements. It must be called before Run.
func (g *Gateway) Watch(s load.Source) { g.admission.Measure(s) }

// TellWebhooks queues an event for the webhooks, as a room's log does.
func (g *Gateway) TellWebhooks(e events.Event) { g.outbox.Put(e) }

// SessionIDs returns the IDs of the sessions with a role.
func (g *Gateway) SessionIDs(role string) (ids []string) {
	for _, s := range g.Sessions().List() {
		if string(s.Info().Role) == role {
			ids = append(ids, s.ID())
		}
	}
	return ids
}

// TURNLogin returns credentials for the node's TURN server.
func (g *Gateway) TURNLogin(user string, until time.Time) (username, password string) {
	username, password, _ = g.turn.Login(context.Background(), user, until)
	return username, password
}

// Drain starts to drain the node, and returns a channel that is closed at the end.
func (g *Gateway) Drain(deadline time.Duration) <-chan struct{} {
	return g.drainer.Start(drain.Request{Deadline: deadline})
}

// OwnerOf returns the node that owns a room.
func (g *Gateway) OwnerOf(room string) string {
	owner, _ := g.node.Registry.Owner(room)
	return owner.Node
}

// Name returns the node's ID.
func (g *Gateway) Name() string { return g.node.ID }
