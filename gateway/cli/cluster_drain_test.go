package cli

import (
	"encoding/json"
	"testing"
)

func TestDrainSaysWhatItWaitsFor(t *testing.T) {
	for response, want := range map[string]string{
		`{"phase":"leaving","sessions_left":1,"plain_publishers":1,"eta_s":250}`: "leaving: 0 rooms and 1 session left, 4 minutes until the deadline. " +
			"1 publisher cannot be asked to reconnect: whatever still publishes near the deadline is disconnected.",
		`{"phase":"leaving","rooms_left":1,"sessions_left":2,"eta_s":59}`: "leaving: 1 room and 2 sessions left, 59 seconds until the deadline.",
	} {
		var v drainView
		if err := json.Unmarshal([]byte(response), &v); err != nil || v.describe() != want {
			t.Errorf("got %q and %v, want %q", v.describe(), err, want)
		}
		later := v
		later.Seconds--
		if later.differsFrom(v) {
			t.Error("got a new line after a second, want one only after progress")
		}
	}
}
