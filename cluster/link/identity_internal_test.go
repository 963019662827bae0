package link

import (
	"crypto"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func authorityFile(t *testing.T, cluster string) string {
	t.Helper()
	text, err := NewAuthority(cluster)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func load(t *testing.T, cfg IdentityConfig) *Identity {
	t.Helper()
	id, err := LoadIdentity(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// Two nodes that issue their own certificates trust each other for two weeks, and never
// use a certificate that is about to expire.
func TestCertificatesAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := authorityFile(t, "test")
		a, b := load(t, IdentityConfig{Node: "a", CA: ca}), load(t, IdentityConfig{Node: "b", CA: ca})
		serials := map[string]bool{}
		for range 2 * 7 * 24 {
			time.Sleep(time.Hour)
			leaf := a.credentials().cert.Leaf
			if left := time.Until(leaf.NotAfter); left < clockSkew {
				t.Fatalf("a certificate is used with %v left", left)
			}
			serials[leaf.SerialNumber.String()] = true
			if err := b.credentials().check(chain(t, a), "a"); err != nil {
				t.Fatal(err)
			}
		}
		if len(serials) < 20 || len(serials) > 30 {
			t.Errorf("%d certificates in two weeks, want one for each half day", len(serials))
		}
	})
}

// During a CA rotation the file holds both CAs, and nodes switch one at a time.
func TestAuthorityRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := func(file string) string {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
		first, second := read(authorityFile(t, "test")), read(authorityFile(t, "test"))
		oldCert, _, _ := strings.Cut(first, "-----BEGIN PRIVATE")
		newCert, _, _ := strings.Cut(second, "-----BEGIN PRIVATE")
		dir := t.TempDir()
		nodes := map[string]*Identity{}
		put := func(node, text string) {
			if err := os.WriteFile(filepath.Join(dir, node), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * refreshErrorDelay)
		}
		for _, node := range []string{"a", "b"} {
			put(node, first)
			nodes[node] = load(t, IdentityConfig{Node: node, CA: filepath.Join(dir, node)})
		}
		for _, step := range []struct{ node, text string }{
			{"a", newCert + first}, {"b", newCert + first}, // both nodes trust both CAs
			{"a", "half a file"},                             // changes nothing
			{"a", oldCert + second}, {"b", oldCert + second}, // the new one signs
			{"a", second}, {"b", second},
		} {
			put(step.node, step.text)
			for from, to := range map[string]string{"a": "b", "b": "a"} {
				if err := nodes[to].credentials().check(chain(t, nodes[from]), from); err != nil {
					t.Fatalf("after %s got %.40q: %s does not trust %s: %v", step.node, step.text, to, from, err)
				}
			}
		}
		late := load(t, IdentityConfig{Node: "c", CA: write(t, first)})
		if err := nodes["a"].credentials().check(chain(t, late), "c"); !errors.Is(err, ErrOtherAuthority) {
			t.Errorf("a certificate of the former authority: got %v, want ErrOtherAuthority", err)
		}
	})
}

// While reading the files hangs, connections use the previous credentials.
func TestHungFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := load(t, IdentityConfig{Node: "a", CA: authorityFile(t, "test"), Log: slog.New(slog.DiscardHandler)})
		old, read, hung := id.credentials(), id.load, make(chan struct{})
		id.load = func() (*credentials, error) {
			<-hung
			return read()
		}
		time.Sleep(localCertLifetime / 2)
		for _, limit := range []time.Duration{refreshWait, 0, 0} {
			start := time.Now()
			if id.credentials() != old || time.Since(start) > limit {
				t.Errorf("got new credentials or waited %s, want the old ones within %s", time.Since(start), limit)
			}
		}
		close(hung)
		synctest.Wait()
		if id.credentials() == old {
			t.Error("the old credentials are still used")
		}
	})
}

// An externally issued certificate is reloaded when its files change.
func TestCertificateFilesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority, err := ReadAuthority(authorityFile(t, "test"))
		if err != nil {
			t.Fatal(err)
		}
		ca, err := encodePEM([][]byte{authority.cert.Raw}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cfg := IdentityConfig{Node: "a", CA: write(t, string(ca)), Cert: write(t, ""), Key: write(t, "")}
		put := func(node string) string {
			issued, err := authority.issueLocal(node, time.Hour)
			if err != nil {
				t.Fatal(err)
			}
			cert, err := encodePEM(issued.Certificate, nil)
			if err != nil {
				t.Fatal(err)
			}
			both, err := encodePEM(issued.Certificate, issued.PrivateKey.(crypto.Signer))
			if err != nil {
				t.Fatal(err)
			}
			for file, text := range map[string][]byte{cfg.Cert: cert, cfg.Key: both[len(cert):]} {
				if err := os.WriteFile(file, text, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * refreshErrorDelay)
			return string(issued.Certificate[0])
		}
		first := put("a")
		id := load(t, cfg)
		current := func() string { return string(id.credentials().cert.Certificate[0]) }
		if current() != first {
			t.Error("the first certificate was not loaded")
		}
		put("b")
		if current() != first {
			t.Error("the certificate of another node was loaded")
		}
		if second := put("a"); current() != second {
			t.Error("the new certificate was not loaded")
		}
		put("b")
		if _, err := LoadIdentity(cfg); err == nil || !strings.Contains(err.Error(), "--node") {
			t.Errorf("start with the certificate of another node: got %v", err)
		}
		cfg.Cert, cfg.Key = "", ""
		if _, err := LoadIdentity(cfg); err == nil || !strings.Contains(err.Error(), "--cluster-cert") {
			t.Errorf("start with an authority that has no key: got %v", err)
		}
	})
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// chain returns the certificate chain that a node presents.
func chain(t *testing.T, id *Identity) []*x509.Certificate {
	t.Helper()
	var chain []*x509.Certificate
	for _, der := range id.credentials().cert.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		chain = append(chain, cert)
	}
	return chain
}
