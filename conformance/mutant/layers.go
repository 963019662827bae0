package mutant

import (
	"encoding/json"
	"net/http"
	"strings"
)

// layerSelection parses the body of a layer selection request. It returns false for
// other requests and for invalid JSON.
func (x *exchange) layerSelection() (choice map[string]any, ok bool) {
	if !x.isWHEP(subresource, http.MethodPost) || strings.Contains(x.url.Path, "/events") {
		return nil, false
	}
	return choice, json.Unmarshal(x.body, &choice) == nil
}

// refuseSelection returns a fault that refuses the valid selections that satisfy match.
func refuseSelection(match func(choice map[string]any) bool) behaviour {
	return behaviour{after: func(x *exchange) {
		if choice, ok := x.layerSelection(); ok && x.status == http.StatusOK && match(choice) {
			x.fail(http.StatusBadRequest, "json-malformed")
		}
	}}
}

func layerFaults() map[string]behaviour {
	return map[string]behaviour{
		"no-layer-link": {after: func(x *exchange) {
			if x.viewerCreated() {
				x.unlink(relLayer)
			}
		}},
		"layer-refused": refuseSelection(func(choice map[string]any) bool { return choice["rid"] != nil }).
			alsoFails("they select a layer first", "WHEP-LAY-04", "WHEP-LAY-05"),
		"layer-section-asked": refuseSelection(func(choice map[string]any) bool { return choice["mediaId"] == nil }).
			alsoFails("one of its selections has no mediaId", "WHEP-LAY-05"),
		"layer-kept": refuseSelection(func(choice map[string]any) bool { return choice["rid"] == nil }).
			alsoFails("it selects a section without a layer", "WHEP-LAY-06"),
		"layers-unkeyed": {after: func(x *exchange) {
			layers := false
			x.line = func(line string) string {
				if strings.HasPrefix(line, "event:") {
					layers = strings.Contains(line, "layers")
				}
				if layers && strings.HasPrefix(line, "data:") {
					return "data: []\n"
				}
				return line
			}
		}},
		"layer-unlinked-events": behaviour{after: func(x *exchange) {
			if x.viewerCreated() {
				x.unlink(relEvents)
				x.unlink(relLayer)
				x.reply.Add("Link", "<"+x.reply.Get("Location")+`/layer>; rel="`+relLayer+`"`)
			}
		}}.alsoFails("it checks the missing link", "WHEP-SSE-01"),
		"layer-unknown-200": behaviour{after: func(x *exchange) {
			if x.isWHEP(subresource, http.MethodPost) && !strings.Contains(x.url.Path, "/events") && x.status == http.StatusUnprocessableEntity {
				x.succeed(http.StatusOK)
			}
		}}.alsoFails("it selects a layer of the audio section", "WHEP-LAY-04"),
	}
}
