package gateway

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// advertisedAddrs returns the addresses that a node advertises at its start.
func (c *Config) advertisedAddrs(ctx context.Context, media netip.Addr) ([]netip.AddrPort, error) {
	found, err := c.readAddresses(ctx, media)
	if err != nil {
		return nil, err
	}
	return found.Present(), nil
}

func TestMatchesInterface(t *testing.T) {
	defaults, err := DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		patterns []string
		in, out  []string
	}{
		{nil, []string{"eth0", "docker0"}, nil},
		{defaults.Interfaces, []string{"eth0", "br-lan", "br0", "wlan0", "lo"}, []string{"docker0", "br-0123456789ab", "virbr0", "cni0", "kube-ipvs0", "flannel.1"}},
		{[]string{"eth0"}, []string{"eth0"}, []string{"eth1", "eth01"}},
		{[]string{"eth*", "!eth1"}, []string{"eth0", "eth2"}, []string{"eth1", "wlan0"}},
		{[]string{"!eth1", "eth*"}, []string{"eth0", "eth2"}, []string{"eth1", "wlan0"}},
	} {
		for _, name := range tt.in {
			if !matchesInterface(tt.patterns, name) {
				t.Errorf("%v excludes %s, want it included", tt.patterns, name)
			}
		}
		for _, name := range tt.out {
			if matchesInterface(tt.patterns, name) {
				t.Errorf("%v includes %s, want it excluded", tt.patterns, name)
			}
		}
	}
}

func TestAdvertisedAddrs(t *testing.T) {
	wildcard, loopback := netip.IPv6Unspecified(), netip.MustParseAddr("127.0.0.1")
	for _, tt := range []struct {
		name  string
		cfg   Config
		media netip.Addr
		want  []string
	}{
		{"addresses", Config{Advertise: []string{"192.0.2.1", "2001:db8::1", "::ffff:192.0.2.1"}}, wildcard, []string{"192.0.2.1:0", "[2001:db8::1]:0"}},
		{"ports", Config{Advertise: []string{"192.0.2.1:2002", "[2001:db8::1]:2002", "192.0.2.1"}}, wildcard, []string{"192.0.2.1:2002", "[2001:db8::1]:2002", "192.0.2.1:0"}},
		{"specific media address", Config{}, loopback, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := tt.cfg.advertisedAddrs(t.Context(), tt.media)
			if err != nil {
				t.Fatal(err)
			}
			var text []string
			for _, a := range got {
				text = append(text, a.String())
			}
			if !slices.Equal(text, tt.want) {
				t.Errorf("got %v, want %v", text, tt.want)
			}
		})
	}
	named := Config{Advertise: []string{"localhost"}}
	got, err := named.advertisedAddrs(t.Context(), wildcard)
	if err != nil || len(got) == 0 || !got[0].Addr().IsLoopback() {
		t.Errorf("localhost: got %v, %v", got, err)
	}
	// The empty label fails the lookup without a DNS query.
	unknown := Config{Advertise: []string{"no-such-host..invalid"}}
	if _, err := unknown.advertisedAddrs(t.Context(), wildcard); err == nil || !strings.Contains(err.Error(), "advertise: look up no-such-host..invalid") {
		t.Errorf("unresolvable name: got %v, want a lookup error", err)
	}
}

func TestAdvertisedAddrsFromInterfaces(t *testing.T) {
	all := Config{}
	addrs, err := all.advertisedAddrs(t.Context(), netip.IPv4Unspecified())
	if err != nil || len(addrs) == 0 {
		t.Fatalf("got %v, %v", addrs, err)
	}
	missing := Config{Interfaces: []string{"nowhere0"}}
	if _, err := missing.advertisedAddrs(t.Context(), netip.IPv4Unspecified()); err == nil || !strings.Contains(err.Error(), "nowhere0 not found; available: lo") {
		t.Errorf("missing interface: got %v, want an error that lists the available ones", err)
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	var exclusions []string
	for _, i := range interfaces {
		exclusions = append(exclusions, "!"+i.Name)
	}
	excluded := Config{Interfaces: exclusions}
	if addrs, err := excluded.advertisedAddrs(t.Context(), netip.IPv4Unspecified()); err != nil || len(addrs) == 0 || !addrs[0].Addr().IsLoopback() {
		t.Errorf("with all interfaces excluded: got %v, %v, want loopback", addrs, err)
	}
}

// The results of DNS and of the Kubernetes API take the same path as these literals.
func TestUnreachableAddressesAreNotAdvertised(t *testing.T) {
	for _, address := range []string{"0.0.0.0", "::", "::ffff:0.0.0.0", "224.0.0.1", "fe80::1%eth0"} {
		c := Config{Advertise: []string{address}}
		if got, err := c.advertisedAddrs(t.Context(), netip.IPv6Unspecified()); err == nil {
			t.Errorf("%s: got %v, want an error", address, got)
		}
	}
}
