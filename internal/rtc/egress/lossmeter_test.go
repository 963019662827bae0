package egress_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

func TestLossMeter(t *testing.T) {
	tests := []struct {
		name   string
		shares []float64 // a second apart
		want   string    // p: poor
	}{
		{"no loss", []float64{0, 0, 0.01, 0}, "...."},
		{"one burst", []float64{0, 0.4, 0, 0.3, 0.2, 0}, "......"},
		{"poor from the third sample", []float64{0.05, 0.06, 0.2, 0.2}, "..pp"},
		{"moderate loss stays poor", []float64{0.1, 0.1, 0.1, 0.03, 0.03, 0.03, 0.03}, "..ppppp"},
		{"moderate loss stays healthy", []float64{0.03, 0.03, 0.03, 0.03}, "...."},
		{"recovery", []float64{0.1, 0.1, 0.1, 0, 0.01, 0, 0}, "..ppp.."},
		{"interrupted recovery", []float64{0.1, 0.1, 0.1, 0, 0, 0.1, 0, 0}, "..pppppp"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var m egress.LossMeter
			now, got := time.Unix(1_000, 0), ""
			for _, share := range tt.shares {
				mark := "."
				if m.Observe(now, share) {
					mark = "p"
				}
				if m.Observe(now.Add(300*time.Millisecond), 1-share) != (mark == "p") || m.Poor() != (mark == "p") {
					t.Error("a sample that was not due changed the state")
				}
				got, now = got+mark, now.Add(time.Second)
			}
			if got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}
