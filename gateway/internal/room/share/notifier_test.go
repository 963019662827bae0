package share

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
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

func TestCheckUpgraded(t *testing.T) {
	t.Parallel()
	members := []cluster.Member{{Node: "n1", Version: 4}, {Node: "n2", Version: 3, State: cluster.Dead}}
	if err := CheckUpgraded(members); !errors.Is(err, cluster.ErrUpgrade) || !strings.Contains(err.Error(), "n2") {
		t.Errorf("got %v, want ErrUpgrade for n2", err)
	}
	if err := CheckUpgraded(members[:1]); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
