package simulation

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// checkRoomLogs requires that the event log of each room that has media lists its publication.
func (w *world) checkRoomLogs() error {
	for _, s := range w.shows {
		if len(s.viewers) == 0 {
			continue
		}
		if state, err := w.snapshotOf(s.room); err != nil {
			return fmt.Errorf("%s: %w", s.room, err)
		} else if len(state.Publications) != 1 {
			return fmt.Errorf("%s: got %+v, want one publication", s.room, state)
		}
	}
	return nil
}

// snapshotOf returns the state with which a room's event stream begins.
func (w *world) snapshotOf(room string) (events.State, error) {
	url := w.machines.running()[0].node.LocalURL() + "/v1/rooms/" + room + "/events"
	req, err := http.NewRequestWithContext(w.Context(), http.MethodGet, url, nil)
	if err != nil {
		return events.State{}, err
	}
	req.Header.Set("Authorization", "Bearer "+w.api.operator)
	resp, err := w.api.client.Do(req)
	if err != nil {
		return events.State{}, err
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "data:"); ok {
			var snapshot struct{ Data events.State }
			err := json.Unmarshal([]byte(text), &snapshot)
			return snapshot.Data, err
		}
	}
	return events.State{}, fmt.Errorf("got %s without a snapshot", resp.Status)
}
