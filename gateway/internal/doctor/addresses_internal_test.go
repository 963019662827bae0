package doctor

import (
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

func checkOfPublicService() *remoteCheck {
	return &remoteCheck{base: &url.URL{Scheme: "http", Host: "203.0.113.7:18080"}, addresses: []netip.Addr{netip.MustParseAddr("203.0.113.7")}}
}

func TestCandidatesThatSomeClientsCannotUse(t *testing.T) {
	for candidates, want := range map[string]Verdict{
		"203.0.113.7:8189 192.168.1.10:8189": OK,
		"192.168.1.10:8189 203.0.113.7:8189": Warning,
		"[2001:db8::7]:8189":                 Warning,
		"192.168.1.10:8189":                  Fault,
	} {
		var p probe
		for text := range strings.FieldsSeq(candidates) {
			p.udp = append(p.udp, netip.MustParseAddrPort(text))
		}
		if got := checkOfPublicService().evaluateCandidates(&p); got.Verdict != want {
			t.Errorf("%s: got %+v, want %v", candidates, got, want)
		}
	}
}

func TestSessionURLWithAnotherPort(t *testing.T) {
	v := checkOfPublicService()
	if got := v.evaluateLocation(&url.URL{Scheme: "http", Host: "203.0.113.7:8080"}, v.base, "set --url"); got.Verdict != Warning {
		t.Errorf("got %+v, want a warning", got)
	}
}
