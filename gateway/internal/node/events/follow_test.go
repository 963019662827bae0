package events_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

func TestFollowMessages(t *testing.T) {
	h := events.NewHub(events.Config{MaxEvents: 4, History: func(string) int { return 2 }})
	lastID := ""
	// step logs a message for each 'm' and another event for each 'e', and resumes.
	step := func(log, want string) {
		t.Helper()
		for i, kind := range log {
			if kind == 'm' {
				wantError(t, signal(h, "", "", "x"), nil)
			} else {
				h.Publish("demo", events.SessionJoined, session(fmt.Sprint(lastID, i)))
			}
		}
		errStop := errors.New("stop")
		wantError(t, h.FollowMessages(t.Context(), "demo", lastID, func(b events.MessageBatch) error {
			var seqs []uint64
			for _, text := range b.Messages {
				var e events.Event
				wantError(t, json.Unmarshal(text, &e), nil)
				seqs = append(seqs, e.Seq)
			}
			if got := fmt.Sprint(seqs, " fresh:", b.Fresh, " missed:", b.Missed); got != want {
				t.Errorf("after %s: got %s, want %s", log, got, want)
			}
			lastID = b.LastID
			return errStop
		}), errStop)
	}
	step("mmm", "[2 3] fresh:true missed:false")
	step("mmem", "[4 5 7] fresh:false missed:false")
	step("meeeee", "[8] fresh:false missed:false") // the history bridges the gap
	step("mmmee", "[15 16] fresh:false missed:true")
}
