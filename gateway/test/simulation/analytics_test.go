package simulation

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/summary"
)

// An ended session shows within 10 s, and is on disk a second later at most (docs/analytics.md).
func TestEndedSessionsAreCountedInTime(t *testing.T) {
	t.Parallel()
	runRecovery(t, "power failure", func(w *world) {
		for i, m := range w.machines.all {
			before := w.summarize(m).Totals
			w.startShowOn(m).close()
			ended := time.Now()
			w.await("the sessions are counted", func() bool {
				got := w.summarize(m).Totals
				return int(got.ViewerSessions) == i+1 && got.BytesSent > before.BytesSent && got.BytesReceived > before.BytesReceived
			})
			if took, limit := time.Since(ended), 10*time.Second; took > limit {
				w.Errorf("the sessions on %s show after %v, want at most %v", m.name, took, limit)
			}
		}
		time.Sleep(time.Second)
		want := w.summarize(w.machines.all[0]).Totals
		w.cutPower()
		for _, m := range w.machines.all {
			w.await(m.name+" reaches all nodes", func() bool { return len(w.summarize(m).Unreachable) == 0 })
			if got := w.summarize(m).Totals; !reflect.DeepEqual(got, want) {
				w.Errorf("%s: got %+v, want %+v", m.name, got, want)
			}
		}
	})
}

func (w *world) summarize(m *machine) (s summary.Result) {
	r := w.request(m, w.api.operator, "GET", "/v1/analytics/summary", "")
	if err := json.Unmarshal(r.body, &s); err != nil || !r.isOK() {
		w.Fatalf("%s: got %v, want a summary", m.name, r)
	}
	return s
}
