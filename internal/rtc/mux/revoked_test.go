package mux

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/stun/v4"
)

type recordingWriter struct{ datagrams [][]byte }

func (w *recordingWriter) WriteDatagram(b []byte) bool {
	w.datagrams = append(w.datagrams, slices.Clone(b))
	return true
}

// respondTo returns the response to a check, or nil.
func (m *Mux) respondTo(check []byte) []byte {
	w := &recordingWriter{}
	p := OpenPath(m, &PathConfig{Peer: netip.MustParseAddrPort("192.0.2.1:9"), Writer: w})
	defer p.Close()
	p.Receive(slices.Clone(check))
	return slices.Concat(w.datagrams...)
}

func TestRevokedSessionGetsAuthenticated403(t *testing.T) {
	const ufrag = "0123456789abcdef"
	m := testMux(t)
	m.Revoke(testGeneration(ufrag))
	check := request(t, ufrag+":x")
	response := &stun.Message{Raw: m.respondTo(check)}
	var code stun.ErrorCodeAttribute
	if err := response.Decode(); err != nil || code.GetFrom(response) != nil || code.Code != stun.CodeForbidden {
		t.Fatalf("got %v %v, %v, want 403", response, code, err)
	}
	if err := response.Check(stun.NewShortTermIntegrity(testPwd), stun.Fingerprint); err != nil || len(response.Raw) > len(check) {
		t.Errorf("got %d bytes and %v, want an authentic response of at most %d", len(response.Raw), err, len(check))
	}
	for name, setters := range map[string][]stun.Setter{"no password": nil, "a wrong password": {stun.NewShortTermIntegrity("wrong")}} {
		forged := stun.MustBuild(append([]stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(ufrag + ":x")}, setters...)...)
		if got := m.respondTo(forged.Raw); got != nil {
			t.Errorf("%s: got a response, want none", name)
		}
	}
	m.ExpireRevoked(time.Now().Add(revokedRetention))
	if got := m.respondTo(check); got != nil || m.revoked.byUfrag != nil {
		t.Error("the session is remembered after its retention")
	}
}

func TestRevokedSessionsAreLimited(t *testing.T) {
	m := testMux(t)
	for i := range maxRevoked + 1 {
		m.Revoke(testGeneration(fmt.Sprint("session", i)))
	}
	if _, hasOldest := m.revoked.byUfrag["session0"]; hasOldest || len(m.revoked.byUfrag) > maxRevoked {
		t.Errorf("got %d sessions, want at most the newest %d", len(m.revoked.byUfrag), maxRevoked)
	}
}
