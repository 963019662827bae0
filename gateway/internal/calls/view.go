package calls

import (
	"encoding/json"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// Values of the field direct.
const (
	directOff  = "off"
	directAuto = "auto"
)

// Call is a call as the API shows it.
type Call struct {
	ID      string          `json:"id"`
	State   State           `json:"state"`
	Version int             `json:"version"`
	From    string          `json:"from"`
	Name    string          `json:"name"`
	To      []string        `json:"to"`
	Parties []Party         `json:"parties"`
	Room    string          `json:"room"`
	Direct  string          `json:"direct"`
	Data    json.RawMessage `json:"data,omitempty"`
	Created events.Time     `json:"created"`
	Expires events.Time     `json:"expires"`
}

// view describes the call with the given state, which depends on the reader.
func (r *record) view(state State) Call {
	c := Call{
		ID: r.ID, State: state, Version: r.Version, From: r.caller(), Name: r.Name, Parties: r.Parties,
		Room: access.CallRoom(r.ID), Direct: directOff, Data: r.Data, Created: events.Time(r.Created), Expires: events.Time(r.Expires),
	}
	for _, p := range r.Parties[1:] {
		c.To = append(c.To, p.Identity)
	}
	if r.Direct {
		c.Direct = directAuto
	}
	return c
}

func (r *record) viewFor(identity string) Call { return r.view(r.stateFor(identity)) }

// eventType names the event for a change between two states. before is empty for a new call.
func eventType(before, after State) events.Type {
	if before == after {
		return events.CallChanged
	}
	return events.Type("call." + after)
}
