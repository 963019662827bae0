//go:build e2e && linux

package deploy_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestComposeHTTPS starts the program with the environment and the token file of
// compose.https.yaml, on free loopback ports and with Pebble as the CA.
func TestComposeHTTPS(t *testing.T) {
	program, pebble, dir := gatewaytest.Build(t), gatewaytest.NewPebble(t), t.TempDir()
	o, err := composeConfig(t, dotEnv(map[string]string{
		"SLUICE_ACME_DOMAINS": "localhost", "SLUICE_TOKENS": composeToken + " * all",
		"SLUICE_ACME_DIRECTORY": pebble.Directory, "SLUICE_ACME_CA": pebble.CA,
	}), "compose.https.yaml")
	if err != nil {
		t.Fatal(err)
	}
	settings := environment(o, "sluice")
	if got := settings["SLUICE_ACME_DIRECTORY"]; got != pebble.Directory { // or the node would contact a real CA
		t.Fatalf("got the ACME directory %q, want %s from .env", got, pebble.Directory)
	}
	checkEnvironment(t, settings)
	checkPublishedPorts(t, o, settings)

	ports, tokens := testenv.FreePorts(t, 3), filepath.Join(dir, "tokens")
	secure, plain := ports[0], ports[1]
	writeComposeFile(t, tokens, fmt.Sprint(o.at("configs.tokens.content")))
	onHost := strings.NewReplacer(
		"=:443", fmt.Sprint("=127.0.0.1:", secure), "=:80", fmt.Sprint("=127.0.0.1:", plain), "=:9090", fmt.Sprint("=127.0.0.1:", ports[2]),
		fmt.Sprint("=", o.at("services.sluice.configs[0].target")), "="+tokens)
	command := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = []string{"SLUICE_DATA=" + filepath.Join(dir, "data")} // set by the image
		for name, value := range settings {
			cmd.Env = append(cmd.Env, onHost.Replace(name+"="+value))
		}
		return cmd
	}
	health := healthArguments(t, o, "sluice")
	if command(health...).Run() == nil {
		t.Error("the health check passes before the node has started")
	}
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: secure, HTTPPort: plain, Life: time.Hour})
	gatewaytest.StartProcess(t, "sluice", command(serviceWords(o, "sluice", "command")...), nil)
	testwait.Eventually(t, "the health check passes", func() bool { return command(health...).Run() == nil })

	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pebble.Roots}, DisableKeepAlives: true}
	client, base := &http.Client{Transport: transport}, "https://localhost:"+strconv.Itoa(secure)
	testwait.Eventually(t, "a trusted certificate", func() bool { return statusOf(client, base+"/healthz") == http.StatusOK })
	// The redirect leads to HTTPS, which needs a token.
	if got := statusOf(client, fmt.Sprintf("http://localhost:%d/v1/rooms", plain)); got != http.StatusUnauthorized {
		t.Errorf("got status %d without a token, want 401", got)
	}
	way, video := gatewaytest.Way{HTTP: client, Token: composeToken}, gatewaytest.Codecs()[0]
	gatewaytest.PublishBy(t, base, "demo", 10, way, video)
	testwait.Eventually(t, "the publisher is live", func() bool {
		res, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", ports[2]))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		return err == nil && strings.Contains(string(text), "\nsluice_publications 1\n")
	})
	viewer := gatewaytest.ViewBy(t, base, "demo", way, video)
	testwait.Eventually(t, "the viewer receives video", func() bool { return len(viewer.Frames) > 0 })
}

// checkPublishedPorts checks that exactly the public ports of the node are published,
// under their own numbers.
func checkPublishedPorts(t *testing.T, o object, settings map[string]string) {
	t.Helper()
	var got, want []string
	for i := range serviceWords(o, "sluice", "ports") {
		at := func(key string) any { return o.at(fmt.Sprintf("services.sluice.ports[%d].%s", i, key)) }
		got = append(got, fmt.Sprintf("%v:%v/%v", at("published"), at("target"), at("protocol")))
	}
	for protocol, names := range map[string][]string{"tcp": {"HTTP", "HTTP_REDIRECT", "MEDIA", "TURN", "TURN_TLS"}, "udp": {"MEDIA", "TURN"}} {
		for _, name := range names {
			address := settings["SLUICE_"+name]
			want = append(want, strings.TrimPrefix(address, ":")+address+"/"+protocol)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	want = slices.Compact(want)
	if !slices.Equal(got, want) {
		t.Errorf("got the published ports %q, want %q", got, want)
	}
}

// statusOf returns the status of a GET request, or 0 if it fails.
func statusOf(client *http.Client, url string) int {
	res, err := client.Get(url)
	if err != nil {
		return 0
	}
	res.Body.Close()
	return res.StatusCode
}
