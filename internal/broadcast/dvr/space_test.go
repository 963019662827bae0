package dvr

import "testing"

func TestFloorDuringARecording(t *testing.T) {
	t.Parallel()
	const recorded = 100
	s := newSpace(t.TempDir(), 0, 0, &Recordings{Left: func() (int64, bool) { return 0, true }, Bytes: func() int64 { return recorded }})
	for _, step := range []struct {
		name            string
		available, want int64
	}{
		{"at first", 900, 100},
		{"while the recording is copied", 800, 100},
		{"after other files have filled the disk", 100, 30},
	} {
		if got := s.yield(step.available/2, 0, step.available); got != step.want {
			t.Errorf("%s: got the limit %d, want %d", step.name, got, step.want)
		}
	}
}
