package link_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/memnet"
)

// pki is an external CA that signs any certificate.
type pki struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// openPKI loads the CA from a file that newAuthority created.
func openPKI(t *testing.T, file string) *pki {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block, rest := pem.Decode(text)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	block, _ = pem.Decode(rest)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return &pki{cert, key.(*ecdsa.PrivateKey)}
}

// certify issues a certificate with the given lifetime and URIs.
func (p *pki) certify(t *testing.T, lifetime time.Duration, uris ...string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime),
	}
	for _, text := range uris {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		template.URIs = append(template.URIs, u)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, p.cert, key.Public(), p.key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// files writes a certificate and its key.
func files(t *testing.T, c tls.Certificate) (cert, key string) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return write(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]})),
		write(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// A client without a valid certificate reaches neither the listeners nor the handler.
func TestInvalidClientsAreRefused(t *testing.T) {
	ca := newAuthority(t, "test")
	ours, theirs := openPKI(t, ca), openPKI(t, newAuthority(t, "test"))
	p := listen(t, member(t, ca, "b"))
	p.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("served a request from an invalid client") }))
	for _, proto := range []link.Protocol{link.Raft, link.Media} {
		l := p.Listener(proto)
		go func() { // ends when the port is closed
			if _, err := l.Accept(); err == nil {
				t.Error("accepted a connection from an invalid client")
			}
		}()
	}
	one := func(c tls.Certificate) []tls.Certificate { return []tls.Certificate{c} }
	for name, c := range map[string][]tls.Certificate{
		"no certificate":    nil,
		"another authority": one(theirs.certify(t, time.Hour, "sluice://test/a")),
		"expired":           one(ours.certify(t, -time.Minute, "sluice://test/a")),
		"another cluster":   one(ours.certify(t, time.Hour, "sluice://other/a")),
		"no name":           one(ours.certify(t, time.Hour)),
		"name of a website": one(ours.certify(t, time.Hour, "https://test/a")),
		"name of a cluster": one(ours.certify(t, time.Hour, "sluice://test")),
		"two names":         one(ours.certify(t, time.Hour, "sluice://test/a", "sluice://test/b")),
		"more than a name":  one(ours.certify(t, time.Hour, "sluice://test/a?b")),
	} {
		for _, alpn := range []string{"sluice-raft/1", "sluice-media/1", "h2"} {
			config := &tls.Config{InsecureSkipVerify: true, Certificates: c, NextProtos: []string{alpn}}
			if err := attempt(t, p, config); err == nil {
				t.Errorf("%s: %s was accepted", name, alpn)
			}
		}
	}
	good := one(ours.certify(t, time.Hour, "sluice://test/a"))
	for name, config := range map[string]*tls.Config{
		"no protocol":      {Certificates: good},
		"unknown protocol": {Certificates: good, NextProtos: []string{"http/1.1"}},
		"old TLS":          {Certificates: good, NextProtos: []string{"h2"}, MaxVersion: tls.VersionTLS12},
		"joining and more": {NextProtos: []string{"sluice-join/1", "h2"}},
	} {
		config.InsecureSkipVerify = true
		if err := attempt(t, p, config); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// attempt opens a connection and waits for the first byte of the other end.
func attempt(t *testing.T, p *link.Port, config *tls.Config) error {
	t.Helper()
	c, err := tls.Dial("tcp", p.Address(), config)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Read(make([]byte, 1))
	return err
}

// This is the control for TestInvalidClientsAreRefused.
func TestValidCertificateIsAccepted(t *testing.T) {
	ca := newAuthority(t, "test")
	p := listen(t, member(t, ca, "b"))
	l := p.Listener(link.Raft)
	go func() { // ends with the connection
		if c, err := l.Accept(); err == nil {
			c.Close()
		}
	}()
	c := openPKI(t, ca).certify(t, time.Hour, "sluice://test/a", "spiffe://x/y")
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{c}, NextProtos: []string{"sluice-raft/1"}}
	if err := attempt(t, p, config); err != nil {
		t.Error(err)
	}
}

// Errors from both Dial and Transport name the cause.
func TestDialErrorsGiveAdvice(t *testing.T) {
	ca, other := newAuthority(t, "test"), newAuthority(t, "test")
	ours := member(t, ca, "a")
	for _, c := range []struct {
		name     string
		from, to *link.Identity
		want     error
		wantText string
	}{
		{"another node", ours, member(t, ca, "c"), link.ErrWrongNode, "c, not b"},
		{"another authority", ours, member(t, other, "b"), link.ErrOtherAuthority, "--cluster-ca"},
		{"plain text there", ours, link.Plain("b"), nil, "--cluster-ca"},
		{"plain text here", link.Plain("a"), member(t, ca, "b"), nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b := listen(t, c.from), listen(t, c.to)
			b.Handle(http.NotFoundHandler())
			b.Listener(link.Raft)
			check := func(what string, err error) {
				if err == nil || c.want != nil && !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.wantText) {
					t.Errorf("%s: got %v, want %v with %q", what, err, c.want, c.wantText)
				}
			}
			_, err := a.Dial(dialContext(t), b.Address(), "b", link.Raft)
			check("dial", err)
			r, _ := http.NewRequestWithContext(dialContext(t), http.MethodGet, "http://b/", nil)
			res, err := a.Transport(at(b)).RoundTrip(r)
			check("request", err)
			if err == nil {
				res.Body.Close()
			}
		})
	}
}

// The peer rejects this node's certificate, which TLS 1.3 reports after the handshake.
func TestRefusalIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // lets data in flight arrive
		ca := newAuthority(t, "test")
		cert, key := files(t, openPKI(t, ca).certify(t, time.Second, "sluice://test/a"))
		expiring, err := link.LoadIdentity(link.IdentityConfig{Node: "a", CA: ca, Cert: cert, Key: key})
		if err != nil {
			t.Fatal(err)
		}
		network := memnet.New(0).Outside()
		var ports [2]*link.Port
		for i, id := range []*link.Identity{expiring, member(t, ca, "b")} {
			ports[i], err = link.ListenOn(network, "127.0.0.1:0", id, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer ports[i].Close()
		}
		time.Sleep(2 * time.Second)
		if _, err := ports[0].Dial(dialContext(t), ports[1].Address(), "b", link.Raft); err == nil || !strings.Contains(err.Error(), "which expired at") {
			t.Errorf("got %v, want an error about the expired certificate", err)
		}
	})
}
