package flagvalue_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

func TestLinkRate(t *testing.T) {
	for text, want := range map[string]int64{
		"900Mbit": 900e6, "15mbit": 15e6, " 2.5 Gbit/s": 2.5e9, "2.5G": 2.5e9, "100Mbps": 100e6, "700kb/s": 700e3, "1000000": 1e6, "0": 0,
	} {
		if got, ok := flagvalue.LinkRate(text); !ok || got != want {
			t.Errorf("%q: got %d and %v, want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "Mbit", "-1M", "100MB", "100MB/s", "100MBps", "1,000Mbit", "1.2.3M", "NaN", "99999999999G"} {
		if got, ok := flagvalue.LinkRate(text); ok {
			t.Errorf("%q: got %d, want it refused", text, got)
		}
	}
}
