//go:build e2e && linux

package cluster_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// roomWriters changes rooms across restarts of a node and records which changes were
// acknowledged.
type roomWriters struct {
	t *testing.T

	mu          sync.Mutex
	requested   map[string]int // max_viewers by room
	acked       map[string]int
	interrupted int // requests without a response
}

// write creates or changes one room. It returns false if the request failed.
func (w *roomWriters) write(url, method, path, name, body string, viewers int) bool {
	w.mu.Lock()
	w.requested[name] = viewers
	w.mu.Unlock()
	req, err := http.NewRequestWithContext(w.t.Context(), method, url+path, strings.NewReader(body))
	if err != nil {
		w.t.Error(err)
		return false
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer operator-key")
	resp, err := http.DefaultClient.Do(req)
	var text []byte
	if err == nil {
		text, err = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		w.interrupted++
		return false
	case resp.StatusCode >= 300:
		w.t.Errorf("%s %s: got %d %s", method, path, resp.StatusCode, text)
		return false
	}
	w.acked[name] = viewers
	return true
}

// writeUntilKilled runs four clients that create rooms and one that changes a room.
// After enough creations it kills the node, with requests in flight.
func (w *roomWriters) writeUntilKilled(n *gatewaytest.Binary, round, enough int) {
	var wg sync.WaitGroup
	acks := make(chan struct{}, 1000)
	for id := range 4 {
		wg.Go(func() {
			for i := 1; ; i++ {
				name := fmt.Sprintf("room-%d-%d-%d", round, id, i)
				body := fmt.Sprintf(`{"name":%q,"password":"correct horse","members":["anna"],"max_viewers":%d}`, name, i)
				if !w.write(n.URL, "POST", "/v1/rooms", name, body, i) {
					return
				}
				acks <- struct{}{}
			}
		})
	}
	wg.Go(func() {
		for i := 1000*round + 1; w.write(n.URL, "PATCH", "/v1/rooms/changing", "changing", fmt.Sprintf(`{"max_viewers":%d}`, i), i); i++ {
		}
	})
	late := time.After(harness.JoinLimit)
	for got := 0; got < enough; got++ {
		select {
		case <-acks:
		case <-late:
			w.t.Error("the writers make no progress")
			got = enough
		}
	}
	_ = n.Process.Stop(syscall.SIGKILL, harness.JoinLimit) // the exit status reports the signal
	wg.Wait()
}

// check compares the stored rooms with the acknowledged and requested changes: an
// interrupted request must be applied fully or not at all. It returns the number of
// changes that were applied but not acknowledged.
func (w *roomWriters) check(url string) (unacked int) {
	w.t.Helper()
	var list struct {
		Items []struct {
			Name       string
			MaxViewers int `json:"max_viewers"`
			Protected  bool
			Members    []string
		}
	}
	if err := json.Unmarshal(harness.RequestWithToken(w.t, "GET", url+"/v1/rooms?limit=1000", "operator-key", "", http.StatusOK), &list); err != nil {
		w.t.Fatal(err)
	}
	exists := map[string]bool{}
	for _, r := range list.Items {
		exists[r.Name] = true
		requested, known := w.requested[r.Name]
		acked := w.acked[r.Name]
		if !known || !r.Protected || len(r.Members) != 1 || r.MaxViewers != requested && r.MaxViewers != acked {
			w.t.Errorf("got %+v, want %d viewers, or %d from an interrupted request", r, acked, requested)
		}
		if r.MaxViewers != acked {
			w.acked[r.Name] = r.MaxViewers // now confirmed by the GET
			unacked++
		}
	}
	for name := range w.acked {
		if !exists[name] {
			w.t.Errorf("%s was created and is missing", name)
		}
	}
	return unacked
}

// TestE2ERoomsSurviveKill sends SIGKILL while rooms are being created and changed.
// Every acknowledged change must survive, and none may be partial.
func TestE2ERoomsSurviveKill(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	n := harness.StartWithOperatorKey(t, data)
	w := &roomWriters{t: t, requested: map[string]int{}, acked: map[string]int{}}
	w.write(n.URL, "POST", "/v1/rooms", "changing", `{"name":"changing","password":"correct horse","members":["anna"],"member_proof":"name"}`, 0)
	const rounds = 5
	unacked := 0
	for round := range rounds {
		w.writeUntilKilled(n, round, 12)
		n = harness.StartWithOperatorKey(t, data)
		unacked += w.check(n.URL)
	}
	join := n.URL + "/v1/rooms/changing/join"
	harness.RequestWithToken(t, "POST", join, "", `{"identity":"anna"}`, http.StatusCreated)
	harness.RequestWithToken(t, "POST", join, "", `{"identity":"bob","password":"correct horse"}`, http.StatusCreated)
	harness.RequestWithToken(t, "POST", join, "", `{"identity":"bob","password":"wrong"}`, http.StatusForbidden)
	t.Logf("%d rooms survived %d kills, which interrupted %d requests; %d changes were applied but not acknowledged", len(w.acked), rounds, w.interrupted, unacked)
}
