package cli

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func portOf(url string) string { return url[strings.LastIndexByte(url, ':')+1:] }

func TestHealthFindsTheLocalNode(t *testing.T) {
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.Admin = "127.0.0.1:0" })
	<-n.Gateway.Ready()
	port := portOf(n.URL())
	for _, host := range []string{"", "0.0.0.0", "[::]", "127.0.0.1"} {
		sluice(t, "health", "--admin", "off", "--http", host+":"+port).expect(t, 0, "healthy\n")
		sluice(t, "health", "--admin", host+":"+portOf(n.AdminURL()), "--http", "127.0.0.1:0", "--ready").expect(t, 0, "ready\n")
	}
	sluice(t, "health", "--admin", ":0", "--http", ":0").expect(t, 1, "fixed port")
	for _, url := range []string{n.URL(), n.URL() + "/", n.URL() + "/healthz", n.AdminURL(), "127.0.0.1:" + port} {
		sluice(t, "health", url).expect(t, 0, "healthy\n")
	}
	for _, flag := range []string{"--url http://127.0.0.1:0", "--url=http://127.0.0.1:0"} {
		sluice(t, strings.Fields("health --admin :"+portOf(n.AdminURL())+" "+flag)...).expect(t, 2, "sluice health URL")
	}
	t.Setenv("SLUICE_URL", "http://127.0.0.1:0")
	t.Setenv("SLUICE_CONFIG", configFile(t, "admin: off\nhttp: 127.0.0.1:0\n"))
	t.Setenv("SLUICE_HTTP", ":"+port)
	sluice(t, "health").expect(t, 0, "healthy\n")
	sluice(t, "health", "--config", configFile(t, "nonsense: 1\n")).expect(t, 1, "unknown setting")
}

func TestHealthOverTLS(t *testing.T) {
	t.Parallel()
	donor := httptest.NewTLSServer(nil) // for its self-signed certificate
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certFile := keyFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw})))
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.TLSCert, c.TLSKey = certFile, keyFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	})
	local := []string{"health", "--admin", "off", "--http", ":" + portOf(n.LocalURL()), "--tls-cert", certFile}
	sluice(t, local...).expect(t, 0, "healthy\n")
	sluice(t, "health", n.LocalURL()).expect(t, 1, "certificate")
	sluice(t, "health", n.LocalURL(), "--insecure").expect(t, 0, "healthy\n")
	sluice(t, "rooms", "ls", "--url", n.LocalURL()).expect(t, 2, "certificate")
	sluice(t, "rooms", "ls", "--url", n.LocalURL(), "--insecure").expect(t, 0, "ROOM")
}

func TestHealthBehindProxyProtocol(t *testing.T) {
	t.Parallel()
	for _, proxies := range []string{"127.0.0.0/8", "192.0.2.0/24"} {
		flags := []string{"--proxy-protocol", "--trusted-proxies", proxies, "--admin", "off", "--open"}
		url, _ := startNode(t, flags...)
		sluice(t, append([]string{"health", "--http", ":" + portOf(url)}, flags...)...).expect(t, 0, "healthy\n")
	}
}

func TestHealthFailures(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for want, args := range map[string][]string{
		"did not respond within 50ms":       {silent.Addr().String(), "--timeout", "50ms"},
		"not the response of a sluice node": {serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>\n") })},
		"302 Found":                         {serveHTTP(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/", http.StatusFound) })},
		"draining": {serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		}), "--ready"},
		"want the URL of a node": {"ftp://127.0.0.1"},
	} {
		if r := sluice(t, append([]string{"health"}, args...)...).expect(t, 1, want); strings.Count(r.stderr, "\n") != 1 || r.stdout != "" {
			t.Errorf("%q: got %+v, want one line on stderr", args, r)
		}
	}
}
