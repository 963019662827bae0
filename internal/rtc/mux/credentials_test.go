package mux

import (
	"testing"

	"github.com/pion/stun/v4"
)

func TestChecksOfAnEarlierProcessAreForbidden(t *testing.T) {
	withSecret := func(secret, tag string) *Mux {
		m := testMux(t)
		m.SetSecret([]byte(secret))
		m.issuer.tag = tag
		return m
	}
	earlier := withSecret("one", "aaaa")
	c := earlier.NewCredentials()
	check := func(pwd string) []byte {
		return stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername(c.UFrag+":x"), stun.NewShortTermIntegrity(pwd), stun.Fingerprint).Raw
	}
	later := withSecret("one", "bbbb")
	response := &stun.Message{Raw: later.respondTo(check(c.Pwd))}
	var code stun.ErrorCodeAttribute
	if response.Decode() != nil || code.GetFrom(response) != nil || code.Code != stun.CodeForbidden || stun.NewShortTermIntegrity(c.Pwd).Check(response) != nil {
		t.Errorf("got %v, want an authentic 403", response)
	}
	for name, got := range map[string][]byte{
		"a wrong password": later.respondTo(check(testPwd)),
		"another node":     withSecret("two", "cccc").respondTo(check(c.Pwd)),
		"the same process": earlier.respondTo(check(c.Pwd)),
	} {
		if got != nil {
			t.Errorf("%s: got a response, want none", name)
		}
	}
}
