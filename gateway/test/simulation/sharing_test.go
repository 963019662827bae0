package simulation

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/recording"
)

// recordShared is like record, but only starts one.
func (w *world) recordShared() {
	s := pick(w, w.shows...)
	if r := w.operate(w.anyNode(), "POST", "/v1/rooms/"+s.room+"/recordings", `{"share":true}`); r.isOK() {
		s.recordings = append(s.recordings, r.ID)
	}
}

// checkShared requires that each finished recording reaches its publishers on every node if it
// is shared, and nobody else.
func (w *world) checkShared() error {
	for _, s := range w.shows {
		for _, id := range s.recordings {
			var m recording.Manifest
			r := w.request(w.machines.all[0], w.api.operator, "GET", "/v1/recordings/"+id, "")
			if err := json.Unmarshal(r.body, &m); err != nil || !r.isOK() {
				return fmt.Errorf("%s: got %v", id, r)
			}
			if slices.ContainsFunc(m.SharedWith, func(identity string) bool { return !m.Share || !strings.HasPrefix(identity, "publisher") }) {
				w.Fatalf("%s is shared with an identity that was not a participant: %v", id, m.SharedWith)
			}
			for _, part := range m.Parts {
				if err := w.checkAccess(part.Identity, id, m.Share); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (w *world) checkAccess(identity, id string, isShared bool) error {
	token := w.api.mint(identity, auth.Subscribe)
	for _, m := range w.machines.running() {
		isListed := bytes.Contains(w.request(m, token, "GET", "/v1/me/recordings", "").body, []byte(id))
		r := w.request(m, token, "GET", "/v1/me/recordings/"+id, "")
		if isListed != isShared || isShared && !r.isOK() || !isShared && r.status != http.StatusNotFound {
			return fmt.Errorf("%s on %s: got %v for %s, listed %t, want it shared: %t", identity, m.name, r, id, isListed, isShared)
		}
	}
	return nil
}
