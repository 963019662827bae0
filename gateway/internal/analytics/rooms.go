package analytics

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// OnLogEvent receives an event of a room whose log is on this node, or a change that this
// node has made to a call. Each reaches one node of a cluster. Only the fields that are
// named here are exported, so messages and a call's data never are.
func (c *Collector) OnLogEvent(e events.Event) {
	if c == nil {
		return
	}
	out, t := schema.Event{Room: e.Room}, schema.Type(e.Type)
	var err error
	switch {
	case e.Type == events.RoomEnded:
	case e.Type == events.PathChanged:
		t, err = schema.PathChanged, c.describePath(&out, e.Data)
	case strings.HasPrefix(string(e.Type), "call."):
		err = describeCall(&out, e)
	default:
		return
	}
	if err != nil {
		c.cfg.Log.Error("analytics event skipped", "room", e.Room, "type", string(e.Type), "err", err)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put(out, t, time.Time(e.Time).UnixMilli())
}

// describePath describes the receiver of a publication. That is a participant, who has a
// session on only one of the two paths.
func (c *Collector) describePath(out *schema.Event, data []byte) error {
	var change events.PathChange
	if err := json.Unmarshal(data, &change); err != nil {
		return err
	}
	out.Session, out.Role, out.Publication = change.Participant, schema.Viewer, change.Publication
	out.Before, out.After, out.Cause = change.Before, change.After, change.Cause
	for _, p := range c.cfg.RoomState(out.Room).Participants {
		if p.Participant == change.Participant {
			out.Identity = p.Identity
		}
	}
	return nil
}

func describeCall(out *schema.Event, e events.Event) error {
	var call struct {
		ID      string      `json:"id"`
		From    string      `json:"from"`
		Created events.Time `json:"created"`
	}
	if err := json.Unmarshal(e.Data, &call); err != nil {
		return err
	}
	out.Call, out.Identity = call.ID, call.From
	out.DurationMS = max(0, time.Time(e.Time).Sub(time.Time(call.Created)).Milliseconds())
	return nil
}

// OnRecording receives a change of a recording of this node. It does not come from the
// room's log, where a retry may repeat it.
func (c *Collector) OnRecording(room string, t events.Type, data any) {
	if c == nil {
		return
	}
	out := schema.Event{Room: room}
	switch r := data.(type) {
	case events.Recording:
		out.Recording, out.Publication, out.Cause, out.DurationMS, out.Bytes = r.Recording, r.Publication, r.Cause, r.Duration, r.Bytes
	case events.Composite:
		out.Recording, out.DurationMS, out.Bytes = r.Recording, r.Duration, r.Bytes
	default:
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put(out, schema.Type(t), nowMS())
}
