package share

import (
	"testing"

	"github.com/sluicemedia/sluice/recording"
)

func TestNoticeWaitsForTheComposite(t *testing.T) {
	t.Parallel()
	for state, want := range map[recording.CompositeState]int{
		recording.CompositeQueued: 0, recording.CompositeRunning: 0, recording.CompositeReady: 1, recording.CompositeFailed: 1,
	} {
		n := NewNotifier(nil, t.TempDir(), nil)
		n.OnChange(recording.Manifest{ID: "a", State: recording.Ready, Parts: []recording.Part{{}}, SharedWith: []string{"ann"}, Composite: &recording.Composite{State: state}})
		if got := len(n.pending); got != want {
			t.Errorf("%s: got %d notices, want %d", state, got, want)
		}
	}
}
