//go:build e2e

package link

import (
	"log/slog"
	"os"
	"testing"
	"time"
)

// A joined node renews with its current certificate, without the token.
func TestTokenCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	const lifetime = 6 * time.Second // certificate times are whole seconds
	log := slog.New(slog.DiscardHandler)
	ca := authorityFile(t, "test")
	first := load(t, IdentityConfig{Node: "a", CA: ca, lifetime: lifetime, Log: log})
	a, err := Listen("127.0.0.1:0", first, log)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	token, _, err := first.Token("b", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cfg := IdentityConfig{Node: "b", TokenFile: write(t, token), Join: []string{a.Address()}, Dir: t.TempDir(), Log: log}
	id := load(t, cfg)
	if err := os.Remove(cfg.TokenFile); err != nil {
		t.Fatal(err)
	}
	initial := id.credentials().cert.Leaf
	b, err := Listen("127.0.0.1:0", id, log)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	a.Listener(Raft)
	for !time.Now().After(initial.NotAfter) { // until the first certificate has expired
		if _, err := b.Dial(WithDialTimeout(t.Context(), lifetime), a.Address(), "a", Raft); err != nil {
			t.Fatal(err)
		}
		time.Sleep(lifetime / 20) // certificates expire in real time
	}
	if next := id.credentials().cert.Leaf; next.SerialNumber.Cmp(initial.SerialNumber) == 0 {
		t.Error("the certificate is still the first")
	}
}
