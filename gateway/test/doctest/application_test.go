//go:build e2e && long && linux

package doctest

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
)

// serveHTTPS runs a node at the URL public.
const serveHTTPS = "sluice --http 203.0.113.7:443 --tls-cert /etc/ssl/media.pem --tls-key /etc/ssl/media.key --auth-token-file keys.txt"

// useHTTPS makes later nodes serve the URL public, for blocks that show only the flags
// of their topic. It returns the operator's key, which is also in $TOKEN.
func (m *machine) useHTTPS() string {
	m.t.Helper()
	m.createCertificate()
	key := m.createKeys()
	m.sh(`TOKEN=$(cat admin.txt)
		export SLUICE_HTTP=203.0.113.7:443 SLUICE_TLS_CERT=/etc/ssl/media.pem SLUICE_TLS_KEY=/etc/ssl/media.key SLUICE_AUTH_TOKEN_FILE=keys.txt`)
	return key
}

// serveApplication stands in for the reader's own services, such as https://app.example.
func (m *machine) serveApplication(handler http.HandlerFunc) {
	m.t.Helper()
	cert, err := tls.LoadX509KeyPair(filepath.Join(m.etc, "ssl/media.pem"), filepath.Join(m.etc, "ssl/media.key"))
	if err != nil {
		m.t.Fatal(err)
	}
	server := &httptest.Server{Config: &http.Server{Handler: handler}, TLS: &tls.Config{Certificates: []tls.Certificate{cert}}}
	if err := m.ns.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", hosts["app.example"]+":443")
		return err
	}); err != nil {
		m.t.Fatal(err)
	}
	server.StartTLS()
	m.t.Cleanup(server.Close)
}
