package mutant

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	relEvents = "urn:ietf:params:whep:ext:core:server-sent-events"
	relLayer  = "urn:ietf:params:whep:ext:core:layer"
)

var knownEvents = []string{"active", "inactive", "layers", "viewercount", "reconnect", "scte35"}

// isEvents reports whether the request uses method on the events resource of a session.
func (x *exchange) isEvents(method string) bool {
	return x.isWHEP(subresource, method) && strings.Contains(x.url.Path, "/events")
}

func eventFaults() map[string]behaviour {
	return map[string]behaviour{
		"events-post-405": behaviour{after: func(x *exchange) {
			if x.isEvents(http.MethodPost) {
				x.refuse("GET, OPTIONS")
			}
		}}.alsoFails("no stream can be opened", "WHEP-SSE"),
		"events-unknown-taken": {before: func(x *exchange) {
			var types []string
			if !x.isEvents(http.MethodPost) || json.Unmarshal([]byte(x.readBody()), &types) != nil {
				return
			}
			types = slices.DeleteFunc(types, func(e string) bool { return !slices.Contains(knownEvents, e) })
			if b, err := json.Marshal(types); err == nil {
				x.setBody(string(b))
			}
		}},
		"events-type": {after: func(x *exchange) {
			if x.isEvents(http.MethodGet) && x.status == http.StatusOK {
				x.reply.Set("Content-Type", "text/plain")
			}
		}},
		"events-many-lines": behaviour{after: func(x *exchange) {
			x.line = func(line string) string {
				if data, ok := strings.CutPrefix(line, "data: {"); ok {
					return "data: {\ndata: " + data
				}
				return line
			}
		}}.alsoFails("they compare the data of events", "WHEP-SSE-15", "WHEP-SSE-16"),
		"active-with-data": {after: func(x *exchange) {
			active := false
			x.line = func(line string) string {
				if name, ok := strings.CutPrefix(line, "event:"); ok {
					active = strings.TrimSpace(name) == "active"
				}
				if active && strings.HasPrefix(line, "data:") {
					return "data: {\"since\":1}\n"
				}
				return line
			}
		}},
		"events-undeletable": {before: func(x *exchange) {
			if x.isEvents(http.MethodDelete) {
				x.method = http.MethodOptions // returns 200 without deleting the stream
			}
		}},
		"events-inactive-first": {after: func(x *exchange) {
			started := false
			x.line = func(line string) string {
				if started {
					return line
				}
				started = true
				return "event: inactive\ndata: {}\n\n" + line
			}
		}},
		"events-unchosen": {after: func(x *exchange) {
			before := "event: viewercount\ndata: {\"viewercount\":1}\n\n"
			x.line = func(line string) string {
				line, before = before+line, ""
				return line
			}
		}},
		"events-unqueued": {after: func(x *exchange) {
			started := time.Now()
			x.line = func(line string) string {
				if time.Since(started) < 500*time.Millisecond {
					return ""
				}
				return line
			}
		}, also: []string{"WHEP-SSE"}, reason: "they read queued events"},
		"events-outlive": {after: func(x *exchange) {
			if x.isEvents(http.MethodGet) && x.status == http.StatusNotFound && x.session.snapshot().ended {
				x.succeed(http.StatusOK)
				x.reply.Set("Content-Type", "text/event-stream")
			}
		}},
	}
}

// extensionNeeded accepts fragments only from viewers that have subscribed to events.
func extensionNeeded() behaviour {
	return behaviour{after: func(x *exchange) {
		switch {
		case x.isEvents(http.MethodPost) && x.session != nil:
			x.session.update(func(f *sessionState) { f.subscribed = true })
		case x.isWHEP(resource, http.MethodPatch) && x.session != nil && x.trickled() && !x.session.snapshot().subscribed:
			x.fail(http.StatusForbidden, "extension-needed")
		}
	}, also: trickleChecks, reason: "they patch without subscribing"}
}

// extensionFaults returns the faults in the announcement of extensions.
func extensionFaults() map[string]behaviour {
	return map[string]behaviour{
		"no-events-link": behaviour{after: func(x *exchange) {
			if x.viewerCreated() {
				x.unlink(relEvents)
			}
		}}.alsoFails("layer selection requires events", "WHEP-LAY-02"),
		"extension-linked-twice": {after: func(x *exchange) {
			if x.viewerCreated() {
				x.reply["Link"] = slices.Repeat(x.reply["Link"], 2)
			}
		}},
		"extension-unregistered": {after: func(x *exchange) {
			if x.viewerCreated() {
				x.reply.Add("Link", "<"+x.reply.Get("Location")+`/statistics>; rel="urn:ietf:params:whep:ext:statistics"`)
			}
		}},
		"extension-needed": extensionNeeded(),
	}
}
