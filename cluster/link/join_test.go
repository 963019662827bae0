package link_test

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
)

func newToken(t *testing.T, ca, node string, lifetime time.Duration) string {
	t.Helper()
	authority, err := link.ReadAuthority(ca)
	if err != nil {
		t.Fatal(err)
	}
	token, _, err := authority.Token(node, lifetime)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// The third node tries the second, which has no CA key, and then the first. The
// certificate still works after the token is deleted.
func TestJoinByToken(t *testing.T) {
	ca := newAuthority(t, "test")
	a := listen(t, member(t, ca, "a"))
	join := func(node, token string, members ...string) (*link.Identity, string) {
		dir := t.TempDir()
		cfg := link.IdentityConfig{Node: node, TokenFile: write(t, []byte(token+"\n")), Join: members, Dir: dir, Log: slog.New(slog.DiscardHandler)}
		if _, err := link.LoadIdentity(cfg); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(cfg.TokenFile); err != nil {
			t.Fatal(err)
		}
		id, err := link.LoadIdentity(cfg)
		if err != nil {
			t.Fatalf("second start, without the token: %v", err)
		}
		return id, dir
	}
	second, dir := join("b", newToken(t, ca, "", time.Minute), a.Address())
	b := listen(t, second)
	third, _ := join("c", newToken(t, ca, "c", time.Minute), "127.0.0.1:1", b.Address(), a.Address())
	c := listen(t, third)
	if second.Cluster() != "test" {
		t.Errorf("cluster %q, want test", second.Cluster())
	}
	l := b.Listener(link.Media)
	conn, err := c.Dial(dialContext(t), b.Address(), "b", link.Media)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := link.FromConn(accepted(t, l)); got != "c" {
		t.Errorf("from %q, want c", got)
	}
	if _, _, err := second.Token("", time.Minute); !errors.Is(err, link.ErrNoAuthorityKey) {
		t.Errorf("a token of a node without the key: got %v, want ErrNoAuthorityKey", err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("got %v, %v, want one file", files, err)
	}
	if info, err := os.Stat(files[0]); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v, want 0600", info.Mode(), err)
	}
}

func TestInvalidTokens(t *testing.T) {
	ca := newAuthority(t, "test")
	a := listen(t, member(t, ca, "a"))
	good := newToken(t, ca, "", time.Minute)
	parts := strings.Split(good, ".")
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		t.Fatal(err)
	}
	longer := strings.Replace(string(payload), `"exp":`, `"exp":1`, 1)
	signature := strings.Split(newToken(t, ca, "b", time.Minute), ".")[2]
	for name, c := range map[string]struct{ token, wantText string }{
		"expired":              {newToken(t, ca, "", -time.Second), "expired"},
		"of another node":      {newToken(t, ca, "c", time.Minute), "for node c"},
		"longer than signed":   {parts[0] + "." + base64.RawURLEncoding.EncodeToString([]byte(longer)) + "." + parts[2], "not signed"},
		"signature of another": {parts[0] + "." + parts[1] + "." + signature, "not signed"},
		"cut off":              {good[:20], "wrong format"},
		"empty":                {"", "wrong format"},
		"something else":       {strings.Repeat("x", 5000), "too long"},
	} {
		_, err := link.LoadIdentity(link.IdentityConfig{Node: "b", TokenFile: write(t, []byte(c.token)), Join: []string{a.Address()}, Dir: t.TempDir()})
		if !errors.Is(err, link.ErrToken) || !strings.Contains(err.Error(), c.wantText) || !strings.Contains(err.Error(), "sluice cluster token") {
			t.Errorf("%s: got %v, want ErrToken with %q", name, err, c.wantText)
		}
	}
	// A different CA is refused even if the cluster name is the same.
	for _, cluster := range []string{"other", "test"} {
		token := newToken(t, newAuthority(t, cluster), "", time.Minute)
		_, err := link.LoadIdentity(link.IdentityConfig{Node: "b", TokenFile: write(t, []byte(token)), Join: []string{a.Address()}, Dir: t.TempDir()})
		if !errors.Is(err, link.ErrOtherAuthority) || !strings.Contains(err.Error(), "for cluster "+cluster) {
			t.Errorf("of another authority for %s: got %v, want ErrOtherAuthority", cluster, err)
		}
	}
}

// A node does not send its token to a server that presents the CA certificate but has
// no certificate signed by it.
func TestTokenStaysSecret(t *testing.T) {
	ca := newAuthority(t, "test")
	impostor := openPKI(t, newAuthority(t, "test")).certify(t, time.Hour, "sluice://test/a")
	impostor.Certificate = append(impostor.Certificate, openPKI(t, ca).cert.Raw)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{impostor}, NextProtos: []string{"sluice-join/1"}})
	if err != nil {
		t.Fatal(err)
	}
	received := make(chan []byte, 1)
	go func() { // the receive below waits for it
		c, err := l.Accept()
		if err != nil {
			t.Error(err)
		}
		text, _ := io.ReadAll(c) // the error is the client's handshake failure
		c.Close()
		received <- text
	}()
	token := write(t, []byte(newToken(t, ca, "", time.Minute)))
	_, err = link.LoadIdentity(link.IdentityConfig{Node: "b", TokenFile: token, Join: []string{l.Addr().String()}, Dir: t.TempDir()})
	if !errors.Is(err, link.ErrOtherAuthority) {
		t.Errorf("got %v, want ErrOtherAuthority", err)
	}
	if text := <-received; len(text) > 0 {
		t.Errorf("the impostor received %q", text)
	}
	l.Close()
}
