//go:build e2e

package workers

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestE2ERoomWithAllSlotsGivesWay(t *testing.T) {
	source := vp8Frames(t)
	owner, worker := &member{id: "owner", slots: -1}, &member{id: "worker", ffmpeg: systemFFmpeg, slots: 2}
	startCluster(t, owner, worker)
	if _, err := worker.cfg.Encoder.Speed(t.Context(), frames.H264); err != nil { // a trial may outlast acceptTimeout
		t.Fatal(err)
	}
	startWorking(t, worker, "greedy", "worker", source)
	for _, m := range []*member{worker, owner} {
		second, err := m.Start(t.Context(), "greedy", "second", smallSpec())
		if err != nil {
			t.Fatal(err)
		}
		defer second.Close()
		other := startWorking(t, m, "other", "worker", source)
		if _, _, err := second.Read(); !errors.Is(err, ErrNoCapacity) || m.failures.count("worker") != 0 {
			t.Errorf("%s: the second job: got %v and %d failures, want ErrNoCapacity and none", m.id, err, m.failures.count("worker"))
		}
		if _, err := m.Start(t.Context(), "greedy", "second", smallSpec()); !errors.Is(err, ErrNoCapacity) {
			t.Errorf("%s: the second job again: got %v, want ErrNoCapacity", m.id, err)
		}
		other.Close()
	}
}
