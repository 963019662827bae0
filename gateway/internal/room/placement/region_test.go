package placement

import (
	"net/netip"
	"strings"
	"testing"
)

func TestRegionMap(t *testing.T) {
	m, err := ParseRegionMap([]string{"10.0.0.0/8=eu", "10.1.2.3/16 = us", "0.0.0.0/0=ap", "2001:db8::/32=sa", "fe80::/10=lan", "10.0.0.0/8=eu"})
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]string{
		"10.2.0.1": "eu", "10.1.9.9": "us", "::ffff:10.1.9.9": "us", "192.0.2.1": "ap", "2001:db8::1": "sa", "fe80::1%eth0": "lan", "::1": "",
	} {
		if got := m.Lookup(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s: got %q, want %q", addr, got, want)
		}
	}
	if got := m.Lookup(netip.Addr{}); got != "" {
		t.Errorf("no address: got %q", got)
	}
	for entries, want := range map[string]string{
		"10.0.0.0/8": "not CIDR=REGION", "10.0.0.1=eu": "not CIDR=REGION", "10.0.0.0/8=": "not the name", "10.0.0.0/8=e u": "not the name",
		"10.0.0.0/8=eu,10.1.0.0/8=us": "both eu and us", "::ffff:10.0.0.0/104=eu": "IPv4", strings.Repeat(",", maxRegionMap): "limit",
	} {
		if _, err := ParseRegionMap(strings.Split(entries, ",")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", entries, err, want)
		}
	}
}

func FuzzParseRegionMap(f *testing.F) {
	f.Add("10.1.2.3/8=eu")
	f.Add("2001:db8::/32=us")
	f.Fuzz(func(t *testing.T, entry string) {
		m, _ := ParseRegionMap([]string{entry})
		for prefix, region := range m {
			if got := m.Lookup(prefix.Addr()); got != region || CheckRegion(got) != nil {
				t.Errorf("got %q for %s, want %q", got, prefix, region)
			}
		}
	})
}
