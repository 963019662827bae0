//go:build e2e

package bench

import (
	"testing"
	"time"
)

// TestReportsKnownLossAndLatency checks the reported loss and latency against known
// values, with both network implementations.
func TestReportsKnownLossAndLatency(t *testing.T) {
	for _, tc := range []struct {
		name     string
		open     func(*fleet) (network, error)
		profiles []string
	}{
		{"AES-CM", newNetwork, []string{"cm"}},
		{"GCM 128", newNetwork, []string{"gcm128"}},
		{"GCM 256, portable", newPortableNetwork, []string{"gcm256", "cm"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := DefaultConfig()
			c.WHEP, c.Viewers, c.Sample, c.SRTP = startLossyServer(t).URL, []int{2}, 1, tc.profiles
			c.Duration, c.Settle, c.network = 2*time.Second, 200*time.Millisecond, tc.open
			report, err := Run(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			s := report.Steps[0]
			m := s.Media
			if s.Viewers.Connected != 2 || s.Profile == "" || m.Stamps < 10*lostByStamp || m.Undecryptable != 0 || m.Late != 0 || m.Twice != 0 {
				t.Fatalf("got %+v", s)
			}
			// A step may start and end anywhere in the pattern: allow one packet per
			// viewer.
			if want := float64(m.Packets) / (lostByNumber - 1); float64(m.Missing) < want-2 || float64(m.Missing) > want+2 {
				t.Errorf("%d of %d packets are missing, want %.1f", m.Missing, m.Packets, want)
			}
			if want := float64(m.Stamps) / (lostByStamp - 1); float64(m.StampsMissing) < want-2 || float64(m.StampsMissing) > want+2 {
				t.Errorf("%d of %d stamps are missing, want %.1f", m.StampsMissing, m.Stamps, want)
			}
			// The excess over 40 ms depends on the machine's load.
			if m.Latency.P50 < 40 || m.Latency.P50 > 1000 {
				t.Errorf("latency %+v, want 40 ms and a little more", m.Latency)
			}
			if m.Published != 0 || m.Short != nil || report.Stream != nil {
				t.Errorf("got publisher figures %+v, want none", m)
			}
		})
	}
}

// TestReplacesEnded checks that a viewer closed by the server is reported and then
// replaced in the next step.
func TestReplacesEnded(t *testing.T) {
	server := startLossyServer(t)
	c := DefaultConfig()
	c.WHEP, c.Viewers, c.Sample = server.URL, []int{2, 2, 2, 2, 2, 2}, 1
	c.Duration, c.Settle = 700*time.Millisecond, 300*time.Millisecond
	steps := 0
	c.Progress = func(string) {
		steps++
		if steps == 1 {
			server.mu.Lock()
			defer server.mu.Unlock()
			if err := server.conns[0].Close(); err != nil {
				t.Error(err)
			}
		}
	}
	report, err := Run(t.Context(), c)
	if err != nil || len(report.Steps) != len(c.Viewers) {
		t.Fatalf("got %+v, %v", report, err)
	}
	// The viewer can take more than a step to notice. The step after that replaces it.
	replaced := 0
	for i, s := range report.Steps[1:] {
		replaced += s.Join.Tried
		if report.Steps[i].Viewers.Closed > s.Join.Tried {
			t.Errorf("step %d replaced no closed viewer: %+v", i+2, s)
		}
	}
	if v := report.Steps[len(report.Steps)-1].Viewers; replaced != 1 || v.Connected != 2 || v.Closed != 0 || v.Silent != 0 {
		t.Errorf("got %d replacements and %+v in the last step, want 1 and two healthy viewers", replaced, v)
	}
}
