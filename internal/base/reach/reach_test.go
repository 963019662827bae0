package reach_test

import (
	"context"
	"net"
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
		{"a TCP proxy or source NAT in the LAN", home, "media.example.org", "192.168.1.1", "", "203.0.113.7"},
		{"the same, with the LAN address listed first", "192.168.1.10 203.0.113.7", "media.example.org", "192.168.1.1", "", "192.168.1.10"},
		{"a name, from outside", "192.168.1.10 203.0.113.7", "media.example.org", "198.51.100.1", "", "203.0.113.7"},
		{"a container's gateway", home, "media.example.org", "172.17.0.1", "", "203.0.113.7"},
		{"a proxy on loopback", home, "127.0.0.1:8080", "127.0.0.1", "", "203.0.113.7"},
		{"an untrusted proxy", home, "192.168.1.10:8080", "192.168.1.2", "198.51.100.1", "203.0.113.7"},
		{"a trusted proxy, from outside", home, "192.168.1.10:8080", "198.51.100.1", "198.51.100.1", "203.0.113.7"},
		{"a trusted proxy behind a source NAT", home, "media.example.org", "192.168.1.1", "192.168.1.1", "203.0.113.7"},
		{"IPv4", dual, "media.example.org", "198.51.100.1", "", "203.0.113.7"},
		{"IPv6", dual, "media.example.org", "[2001:db8:1::1]", "", "2001:db8::7"},
		{"IPv6, but only a private address of it", "fd00::10 203.0.113.7", "media.example.org", "[2001:db8:1::1]", "", "203.0.113.7"},
		{"nothing is known", dual, "localhost", "[::1]", "", "203.0.113.7"},
	} {
		addrs := candidates(tt.addrs)
		r := &http.Request{Host: tt.host, RemoteAddr: tt.source + ":50000", Header: http.Header{"X-Forwarded-For": {tt.forwardedFor}}}
		if got := reach.Order(addrs, reach.Of(r).Near); got[0].Addr().String() != tt.want || len(got) != len(addrs) {
			t.Errorf("%s: got %v, want all addresses, and %s first", tt.name, got, tt.want)
		}
	}
}

func TestAddressOfArrival(t *testing.T) {
	for _, tt := range []struct{ name, addrs, host, source, arrival, want string }{
		{"a local name", "203.0.113.7 192.168.1.10", "nas.local:8080", "10.8.0.5", "192.168.1.10", "192.168.1.10"},
		{"a second card in the client's range", "192.168.254.1 10.0.0.5", "nas", "192.168.1.20", "10.0.0.5", "10.0.0.5"},
		{"a VPN", "203.0.113.7 100.100.1.2", "nas.example.ts.net", "100.70.0.9", "100.100.1.2", "100.100.1.2"},
		{"private IPv6", "203.0.113.7 fd00::10", "nas", "[fd00::99]", "fd00::10", "fd00::10"},
		{"another node of the cluster", "192.168.1.11 192.168.7.11", "nas", "192.168.7.3", "192.168.7.10", "192.168.7.11"},
		{"a container, from the LAN", "203.0.113.7 192.168.1.10", "nas.local", "192.168.1.20", "172.17.0.2", "192.168.1.10"},
		{"a container, from a VPN", "192.168.1.10 100.101.1.2", "nas.example.ts.net", "100.70.0.9", "172.17.0.2", "100.101.1.2"},
		{"a container that lists its own address", "172.18.0.2 192.168.1.10", "nas", "192.168.1.20", "172.18.0.2", "192.168.1.10"},
		{"its sibling", "192.168.1.10 172.18.0.2", "sluice", "172.18.0.3", "172.18.0.2", "172.18.0.2"},
		{"a container in the range of a VPN", "192.168.1.10 10.8.0.1", "nas", "192.168.7.20", "10.88.0.2", "192.168.1.10"},
		{"a VPN in the range of a cloud", "203.0.113.7 10.0.0.11", "10.8.0.1", "10.8.0.5", "10.8.0.1", "203.0.113.7"},
		{"two providers", "203.0.113.7 198.51.100.7", "media.example.org", "192.0.2.1", "198.51.100.7", "198.51.100.7"},
		{"a forwarded port", "192.168.1.10 203.0.113.7", "media.example.org", "192.0.2.1", "192.168.1.10", "203.0.113.7"},
		{"a TCP proxy", "203.0.113.7 10.8.0.2", "media.example.org", "10.8.0.1", "10.8.0.2", "203.0.113.7"},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(tt.arrival), Port: 8080})
		r := (&http.Request{Host: tt.host, RemoteAddr: tt.source + ":50000"}).WithContext(ctx)
		if got := reach.Order(candidates(tt.addrs), reach.Of(r).Near); got[0].Addr().String() != tt.want {
			t.Errorf("%s: got %v, want %s first", tt.name, got, tt.want)
		}
	}
}

func candidates(list string) (addrs []netip.AddrPort) {
	for text := range strings.FieldsSeq(list) {
		addrs = append(addrs, netip.AddrPortFrom(netip.MustParseAddr(text), 8189))
	}
	return addrs
}

func TestBareProxyPassHidesTheClient(t *testing.T) {
	if got := reach.Of(&http.Request{Proto: "HTTP/1.0", Host: "10.8.0.2:8080", RemoteAddr: "10.8.0.1:50000"}); got.Near != nil || got.Origin != "" {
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

func TestIsProxiedForRemote(t *testing.T) {
	for _, tt := range []struct {
		proto  string
		header http.Header
		want   bool
	}{
		{"HTTP/1.1", nil, false},
		{"HTTP/1.0", nil, true},
		{"HTTP/1.0", http.Header{"X-Real-Ip": {"::ffff:127.0.0.1"}}, false},
		{"HTTP/1.1", http.Header{"X-Real-Ip": {"192.168.1.5"}}, true},
		{"HTTP/1.1", http.Header{"X-Forwarded-For": {"::1, 127.0.0.1:50000"}}, false},
		{"HTTP/1.1", http.Header{"X-Forwarded-For": {"127.0.0.1", "203.0.113.9"}}, true},
		{"HTTP/1.1", http.Header{"X-Forwarded-For": {"203.0.113.9, 127.0.0.1"}}, true},
		{"HTTP/1.1", http.Header{"X-Forwarded-For": {"unknown"}}, true},
		{"HTTP/1.1", http.Header{"X-Forwarded-Proto": {"https"}}, true},
		{"HTTP/1.1", http.Header{"Forwarded": {`for="[::1]:50000";proto=https`}}, false},
		{"HTTP/1.1", http.Header{"Forwarded": {"proto=https;For=203.0.113.9"}, "X-Forwarded-For": {"127.0.0.1"}}, true},
	} {
		if got := reach.IsProxiedForRemote(&http.Request{Proto: tt.proto, Header: tt.header}); got != tt.want {
			t.Errorf("%s %v: got %t, want %t", tt.proto, tt.header, got, tt.want)
		}
	}
}
