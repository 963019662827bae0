//go:build e2e

package whep_test

import (
	"encoding/hex"
	"path"
	"testing"

	"github.com/sluicemedia/sluice/whep"
)

func TestLatency(t *testing.T) {
	const lowest, smooth, budget = "000000", "03c3e8", "budget=0123456789abcdef"
	n := newNode(t)
	n.endpoint.RoomLatency = func(string) whep.Latency { return whep.LatencySmooth }
	n.publish(t)
	for query, want := range map[string]struct{ extension, afterMove string }{
		"":                         {smooth, ""},
		"latency=lowest":           {lowest, "lowest"},
		"latency=auto":             {"", "auto"},
		"latency=200":              {smooth, ""},
		budget:                     {"", ""},
		budget + "&latency=200":    {"", ""},
		budget + "&latency=smooth": {smooth, "smooth"},
	} {
		v := newViewer(t)
		s, err := (&whep.Client{URL: n.URL + "/whep/demo?" + query, HTTP: n.Client}).Play(t.Context(), v.pc)
		if err != nil {
			t.Fatal(err)
		}
		v.waitPlaying(t)
		var got string
		for _, e := range v.pc.GetReceivers()[1].GetParameters().HeaderExtensions {
			if path.Base(e.URI) == "playout-delay" {
				got = hex.EncodeToString((<-v.packets).GetExtension(uint8(e.ID)))
			}
		}
		if _, next, _ := n.endpoint.Target(path.Base(s.Location())); got != want.extension || next.Get("latency") != want.afterMove {
			t.Errorf("?%s: got the playout delay %q and the query %v for a move, want %+v", query, got, next, want)
		}
		if state := n.endpoint.Resume(path.Base(s.Location())); (state != "") != (got == smooth || query == "latency=auto") {
			t.Errorf("?%s: got %q to resume with, want a value only if its start is retimed", query, state)
		}
	}
}
