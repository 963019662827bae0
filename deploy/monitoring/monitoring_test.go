//go:build e2e && linux

// Package monitoring_test tests the alert rules, the dashboard and the metrics reference
// against promtool, Prometheus and real nodes.
package monitoring_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

// tempFile writes a file in a new directory and returns its path.
func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "promtool"), args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %q: %v\n%s", args, err, out)
	}
}

type rule struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

func readRules(t *testing.T) (rules []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	must(t, yaml.Unmarshal([]byte(readFile(t, "alerts.yaml")), &file))
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	if len(rules) == 0 {
		t.Fatal("alerts.yaml has no rules")
	}
	return rules
}

type dataSource struct{ UID string }

type panel struct {
	ID                       int
	Type, Title, Description string
	Datasource               dataSource
	GridPos                  struct{ X, Y, W, H int }
	Targets                  []struct{ Expr, LegendFormat string }
}

type dashboard struct {
	Panels     []panel
	Templating struct {
		List []struct{ Name, Type, Query string }
	}
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	must(t, json.Unmarshal([]byte(readFile(t, "dashboard.json")), &d))
	if len(d.Panels) == 0 {
		t.Fatal("dashboard.json has no panels")
	}
	return d
}

// fillVariables replaces Grafana's variables, with All selected where it can be.
func fillVariables(expr, job, namespace string) string {
	return strings.NewReplacer("$job", job, "$namespace", namespace, "$instance", ".*", "$__rate_interval", "1m").Replace(expr)
}

const certificateLifetime = 90 * 24 * time.Hour

// newCertificate writes a certificate for 127.0.0.1 and its key to one file, and returns
// the file and a pool that trusts it.
func newCertificate(t *testing.T) (file string, roots *x509.CertPool) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	from := time.Now().Add(-time.Hour)
	template := &x509.Certificate{NotBefore: from, NotAfter: from.Add(certificateLifetime), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	roots = x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return tempFile(t, "tls.pem", string(text)), roots
}

func webhookSecretFile(t *testing.T) string {
	t.Helper()
	return tempFile(t, "secrets", "whsec_"+base64.StdEncoding.EncodeToString([]byte("thirty-two bytes for the test ..."))+"\n")
}

// request returns the status and the body of a response.
func request(t *testing.T, client *http.Client, method, url, contentType, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	must(t, err)
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	res, err := client.Do(req)
	must(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(t, err)
	return res.StatusCode, string(text)
}

// offerOnly posts an offer and never connects, so that its session gets the cause no-ice.
// It returns the status.
func offerOnly(t *testing.T, client *http.Client, url string, direction webrtc.RTPTransceiverDirection) int {
	t.Helper()
	pc, err := webrtc.NewPeerConnection(webrtc.Configuration{})
	must(t, err)
	defer pc.Close()
	_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: direction})
	must(t, err)
	offer, err := pc.CreateOffer(nil)
	must(t, err)
	status, _ := request(t, client, http.MethodPost, url, "application/sdp", offer.SDP)
	return status
}
