package record

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

func TestRequestIsEndedBy(t *testing.T) {
	t.Parallel()
	at := func(seconds int64) recording.Time { return recording.Time{Time: time.Unix(seconds, 0)} }
	r := request{Latest: recording.Manifest{ID: "b", Resumes: "a", Started: at(10)}}
	for name, c := range map[string]struct {
		m    recording.Manifest
		want bool
	}{
		"still running":                         {recording.Manifest{ID: "b", Started: at(10)}, false},
		"node stopped":                          {recording.Manifest{ID: "b", Started: at(10), Cause: recorder.NodeStopped}, false},
		"node lost":                             {recording.Manifest{ID: "b", Started: at(10), Cause: recorder.NodeLost}, false},
		"off air":                               {recording.Manifest{ID: "b", Started: at(10), Cause: recorder.OffAir}, true},
		"off air after a rotation":              {recording.Manifest{ID: "c", Started: at(20), Cause: recorder.OffAir}, true},
		"off air on a successor, slow clock":    {recording.Manifest{ID: "c", Resumes: "b", Started: at(5), Cause: recorder.OffAir}, true},
		"off air on a cut-off node":             {recording.Manifest{ID: "x", Started: at(5), Cause: recorder.OffAir}, false},
		"off air on a cut-off node, fast clock": {recording.Manifest{ID: "a", Started: at(15), Cause: recorder.OffAir}, false},
		"stopped on a cut-off node":             {recording.Manifest{ID: "a", Started: at(5), Cause: recorder.Stopped}, true},
	} {
		if got := r.isEndedBy(&c.m); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
