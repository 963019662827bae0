package workers

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

func free(id string, cores, speed float64) candidate {
	return candidate{id: id, load: cluster.Load{TranscodeCores: cores, TranscodeSpeed: speed}}
}

func TestOrder(t *testing.T) {
	far, failed := free("far", 64, 0), free("failed", 64, 0)
	far.foreign, failed.avoided = true, true
	for want, list := range map[string][]candidate{
		"self near silent far failed": {failed, far, {id: "silent"}, free("near", 1, 0), {id: "self", self: true}},
		"far self":                    {{id: "self", self: true, avoided: true}, far},
		"b c a":                       {free("a", 1, 0), free("b", 2, 0), free("c", 9, 0)}, // of two, not of all
		"gpu cpu":                     {free("cpu", 8, 100), free("gpu", 1, 900)},
		"new old":                     {free("old", 1, 900), free("new", 8, 0)},
		"x x x x far":                 append(slices.Repeat([]candidate{{id: "x"}}, 100), far),
	} {
		if got := strings.Join(order(list), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFailuresExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f failureLog
		f.add("a")
		f.add("a")
		if a, b := f.count("a"), f.count("b"); a != 2 || b != 0 {
			t.Errorf("got %d and %d failures, want 2 and 0", a, b)
		}
		time.Sleep(avoidTime)
		f.add("b")
		if f.count("a") != 0 || len(f.nodes) != 1 {
			t.Errorf("got %v, want only b", f.nodes)
		}
	})
}
