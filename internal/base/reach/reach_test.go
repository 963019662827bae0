package reach_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/reach"
)

func TestFirstAddress(t *testing.T) {
	const home, dual = "203.0.113.7 192.168.1.10", "2001:db8::7 203.0.113.7 fd00::10 192.168.1.10"
	for _, tt := range []struct{ name, addrs, host, source, forwardedFor, want string }{
		{"the LAN address was asked for", home, "192.168.1.10:8080", "10.0.0.5", "", "192.168.1.10"},
		{"the public address was asked for", "192.168.1.10 203.0.113.7", "203.0.113.7", "198.51.100.1", "", "203.0.113.7"},
		{"hairpin NAT", "192.168.1.10 203.0.113.7", "203.0.113.7", "192.168.1.1", "", "203.0.113.7"},
		{"a local name", home, "nas.local:8080", "192.168.2.20", "", "192.168.1.10"},
		{"a TCP proxy or source NAT in the LAN", home, "media.example.org", "192.168.1.1", "", "203.0.113.7"},
		{"the same, with the LAN address listed first", "192.168.1.10 203.0.113.7", "media.example.org", "192.168.1.1", "", "192.168.1.10"},
		{"a name, from outside", "192.168.1.10 203.0.113.7", "media.example.org", "198.51.100.1", "", "203.0.113.7"},
		{"the nearest of two LANs", "192.168.1.10 192.168.7.10", "nas", "192.168.7.3", "", "192.168.7.10"},
		{"a VPN", home + " 100.100.1.2", "nas", "100.70.0.9", "", "100.100.1.2"},
		{"a container's gateway", home, "media.example.org", "172.17.0.1", "", "203.0.113.7"},
		{"a proxy on loopback", home, "127.0.0.1:8080", "127.0.0.1", "", "203.0.113.7"},
		{"an untrusted proxy", home, "192.168.1.10:8080", "192.168.1.2", "198.51.100.1", "203.0.113.7"},
		{"a trusted proxy, from outside", home, "192.168.1.10:8080", "198.51.100.1", "198.51.100.1", "203.0.113.7"},
		{"a trusted proxy, from the LAN", home, "media.lan", "192.168.1.77", "192.168.1.77", "192.168.1.10"},
		{"a trusted proxy behind a source NAT", home, "media.example.org", "192.168.1.1", "192.168.1.1", "203.0.113.7"},
		{"IPv4", dual, "media.example.org", "198.51.100.1", "", "203.0.113.7"},
		{"IPv6", dual, "media.example.org", "[2001:db8:1::1]", "", "2001:db8::7"},
		{"private IPv6", dual, "nas", "[fd00::99]", "", "fd00::10"},
		{"IPv6, but only a private address of it", "fd00::10 203.0.113.7", "media.example.org", "[2001:db8:1::1]", "", "203.0.113.7"},
		{"nothing is known", dual, "localhost", "[::1]", "", "203.0.113.7"},
	} {
		var addrs []netip.AddrPort
		for text := range strings.FieldsSeq(tt.addrs) {
			addrs = append(addrs, netip.AddrPortFrom(netip.MustParseAddr(text), 8189))
		}
		r := &http.Request{Host: tt.host, RemoteAddr: tt.source + ":50000", Header: http.Header{"X-Forwarded-For": {tt.forwardedFor}}}
		if got := reach.Order(addrs, reach.Of(r).Near); got[0].Addr().String() != tt.want || len(got) != len(addrs) {
			t.Errorf("%s: got %v, want all addresses, and %s first", tt.name, got, tt.want)
		}
	}
}

func TestBareProxyPassHidesTheClient(t *testing.T) {
	if got := reach.Of(&http.Request{Proto: "HTTP/1.0", Host: "10.8.0.2:8080", RemoteAddr: "10.8.0.1:50000"}); got != (reach.Route{}) {
		t.Errorf("got %+v, want nothing", got)
	}
}

func TestOrigin(t *testing.T) {
	for host, isValid := range map[string]bool{
		"media.example.org": true, "192.0.2.1:18080": true, "[2001:db8::1]:8080": true, "my_host": true,
		"": false, "a/b": false, "a@b": false, "a>; rel=x": false, "a,b": false, "a:b": false, "[fe80::1%25eth0]": false, strings.Repeat("a", 300): false,
	} {
		if got := reach.Of(&http.Request{Host: host}).Origin; (got == "http://"+host) != isValid || !isValid && got != "" {
			t.Errorf("%q: got %q, want it accepted: %t", host, got, isValid)
		}
	}
}
