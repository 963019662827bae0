//go:build e2e && long && linux && amd64

package platforms_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// manualCaddyfile returns the manual's configuration for a node, with local addresses and certificates.
func manualCaddyfile(t *testing.T, node string, httpPort, httpsPort int) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(gatewaytest.Root(t), "docs", "reverse-proxy.md"))
	block := regexp.MustCompile("(?s)```caddyfile\n\\{\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("the manual has no Caddyfile that begins with global options: %v", err)
	}
	local := fmt.Sprintf("{\nadmin off\nlocal_certs\nskip_install_trust\ndefault_bind 127.0.0.1\nhttp_port %d\nhttps_port %d\n", httpPort, httpsPort)
	return local + strings.NewReplacer("media.example.org", "localhost", "127.0.0.1:8080", node).Replace(string(block[1]))
}

func TestE2ECaddy(t *testing.T) {
	ports, data := testenv.FreePorts(t, 2), t.TempDir()
	url := fmt.Sprint("https://localhost:", ports[1])
	address := testenv.FreeAddress(t)
	n := initialize(t, []string{gatewaytest.Build(t)})
	n.start("--http", address, "--url", url, "--trusted-proxies", "127.0.0.0/8", "--https-only")
	harness.WriteFileIn(t, n.dir, "Caddyfile", []byte(manualCaddyfile(t, address, ports[0], ports[1])))
	gatewaytest.StartProcess(t, "caddy", command(n.dir, inDebian(t, "XDG_DATA_HOME="+data), "caddy", "run"), nil)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()
	gatewaytest.Eventually(t, "Caddy forwards requests", func() bool {
		response, err := client.Get(url + "/healthz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})

	// The stream stays open during the suite, which takes longer than Caddy's timeout for a request's body.
	post := func(path, body string) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header = http.Header{"Authorization": {"Bearer " + n.key}, "Content-Type": {"application/json"}}
		if response, err := client.Do(request); err != nil || response.Body.Close() != nil || response.StatusCode >= 300 {
			t.Fatalf("POST %s: got %v and %v", path, response, err)
		}
	}
	post("/v1/rooms", `{"name":"events"}`)
	stream := fixture.OpenStream(t, client, url+"/v1/rooms/events/events", fixture.BearerOf(n.key)...)
	n.checkConformance(url, "SSL_CERT_FILE="+filepath.Join(data, "caddy/pki/authorities/local/root.crt"))
	post("/v1/rooms/events/messages", `{"text":"still open"}`)
	gatewaytest.Eventually(t, "the message arrives", func() bool { return len(stream.Events) > 0 && strings.Contains((<-stream.Events).Data, "still open") })
}
