package recording

import "testing"

func TestRecordingsLeaveSpaceForFinishing(t *testing.T) {
	g := spaceGuard{minFree: 100}
	for name, c := range map[string]struct {
		size, free, copied, waiting int64
		stops                       bool
	}{
		"its copy fits":                 {400, 500, 0, 0, false},
		"its copy does not fit":         {401, 500, 0, 0, true},
		"a larger one has just stopped": {10, 500, 0, 401, false},
		"that copy would not fit":       {10, 450, 0, 401, true},
		"during that copy":              {10, 90, 401, 0, false},
		"that copy is running out":      {10, 49, 401, 0, true},
	} {
		if got := g.mustStop(c.size, c.free, c.copied, c.waiting); got != c.stops {
			t.Errorf("%s: got %t, want %t", name, got, c.stops)
		}
	}
}
