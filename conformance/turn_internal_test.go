package conformance

import (
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"
)

func TestParseTURN(t *testing.T) {
	for uri, want := range map[string]turnServer{
		"turn:example.org":                       {transport: "udp", host: "example.org", port: "3478"},
		"turn:192.0.2.1:80?transport=udp":        {transport: "udp", host: "192.0.2.1", port: "80"},
		"turn:[2001:db8::1]?transport=tcp":       {transport: "tcp", host: "2001:db8::1", port: "3478"},
		"turns:example.org:443?transport=tcp":    {transport: "tls", host: "example.org", port: "443"},
		"turns:[2001:db8::1]:5350?transport=tcp": {transport: "tls", host: "2001:db8::1", port: "5350"},
		"turns:example.org":                      {transport: "tls", host: "example.org", port: "5349"},
	} {
		want.uri = uri
		if got, ok := parseTURN(uri); !ok || got != want {
			t.Errorf("%s: got %+v (%t), want %+v", uri, got, ok, want)
		}
	}
	for _, uri := range []string{"stun:example.org", "turn:", "turns:?transport=tcp", "", "http://example.org"} {
		if got, ok := parseTURN(uri); ok {
			t.Errorf("parseTURN(%q) = %+v, want failure", uri, got)
		}
	}
}

func TestCodeOf(t *testing.T) {
	success := stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassSuccessResponse))
	refused := stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassErrorResponse), stun.CodeStaleNonce)
	bare := stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassErrorResponse))
	for _, tt := range []struct {
		of   *stun.Message
		want int
		name string
	}{{success, 0, "success"}, {refused, 438, "438"}, {bare, noResponse, "no response"}, {nil, noResponse, "no response"}} {
		if got := codeOf(tt.of); got != tt.want || codeName(got) != tt.name {
			t.Errorf("got %d, %q, want %d, %q", got, codeName(got), tt.want, tt.name)
		}
	}
}

// TestPeerAttribute checks that XOR-PEER-ADDRESS survives a round trip (RFC 8656
// section 18.3).
func TestPeerAttribute(t *testing.T) {
	for _, text := range []string{"192.0.2.1:80", "[2001:db8::1]:443"} {
		want := netip.MustParseAddrPort(text)
		m := stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodChannelBind, stun.ClassRequest), peerAttribute(want))
		var got stun.XORMappedAddress
		if err := got.GetFromAs(m, stun.AttrXORPeerAddress); err != nil {
			t.Fatal(err)
		}
		if at, _ := netip.AddrFromSlice(got.IP); at.Unmap() != want.Addr() || got.Port != int(want.Port()) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
