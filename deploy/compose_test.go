//go:build e2e && linux

package deploy_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

var variable = regexp.MustCompile(`\$\{(\w+):([-+])([^}]*)\}`)

// loadCompose returns compose.yaml as Docker Compose parses it. It substitutes the
// variables itself, because compose-spec applies only their defaults.
func loadCompose(t *testing.T, variables map[string]string) object {
	t.Helper()
	text, err := os.ReadFile("compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	filled := variable.ReplaceAllStringFunc(string(text), func(s string) string {
		m := variable.FindStringSubmatch(s)
		value := variables[m[1]]
		if (m[2] == "+") == (value != "") {
			return m[3]
		}
		return value
	})
	file := filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(file, []byte(filled), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "compose-spec"), "-format=json", file).Output()
	if err != nil {
		t.Fatalf("compose-spec: %v\n%s", err, out)
	}
	var o object
	if err := json.Unmarshal(out, &o); err != nil {
		t.Fatal(err)
	}
	return o
}

func environment(o object, service string) map[string]string {
	found := map[string]string{}
	values, _ := o.at("services." + service + ".environment").(map[string]any)
	for name, value := range values {
		found[name] = fmt.Sprint(value)
	}
	return found
}

var composeNodes = []string{"node1", "node2", "node3"}

func TestComposeNodes(t *testing.T) {
	o := loadCompose(t, nil)
	ports := map[string]bool{}
	for _, name := range composeNodes {
		settings := environment(o, name)
		checkEnvironment(t, settings)
		grace, err := time.ParseDuration(fmt.Sprint(o.at("services." + name + ".stop_grace_period")))
		if err != nil {
			t.Fatal(err)
		}
		checkGracePeriod(t, grace, settings["SLUICE_DRAIN_DEADLINE"])
		// ICE candidates carry the node's own port, so it must be published unchanged.
		media := strings.TrimPrefix(settings["SLUICE_MEDIA"], ":")
		for _, path := range []string{"published", "target"} {
			if got := fmt.Sprint(o.at("services." + name + ".ports[0]." + path)); got != media {
				t.Errorf("%s: %s is port %s, media is at %s", name, path, got, media)
			}
		}
		ports[media] = true
		if address := name + ":7443"; settings["SLUICE_CLUSTER"] != address || !slices.Contains(strings.Split(settings["SLUICE_JOIN"], ","), address) {
			t.Errorf("%s is at %s, but the join list is %s", name, settings["SLUICE_CLUSTER"], settings["SLUICE_JOIN"])
		}
		if o.at("services."+name+".depends_on.ca.condition") != "service_completed_successfully" {
			t.Errorf("%s does not wait for the certificate authority", name)
		}
	}
	if len(ports) != len(composeNodes) {
		t.Errorf("nodes share media ports: %v", slices.Collect(maps.Keys(ports)))
	}
}

// TestComposeIsPrivate checks that either variable turns authentication on, and that
// the balancer listens on loopback unless SLUICE_LISTEN is set.
func TestComposeIsPrivate(t *testing.T) {
	const line = "a-long-secret * publish"
	for _, tc := range []struct{ listen, tokens string }{{"", ""}, {"0.0.0.0", ""}, {"", line}, {"0.0.0.0", line}} {
		o := loadCompose(t, map[string]string{"SLUICE_LISTEN": tc.listen, "SLUICE_TOKENS": tc.tokens})
		if got, want := o.at("services.balancer.ports[0].host_ip"), cmp.Or(tc.listen, "127.0.0.1"); got != want {
			t.Errorf("%+v: listens on %v, want %s", tc, got, want)
		}
		for _, node := range composeNodes {
			file := environment(o, node)["SLUICE_AUTH_TOKEN_FILE"]
			if got, want := file != "", tc.listen != "" || tc.tokens != ""; got != want {
				t.Errorf("%+v: %s authenticates: got %t, want %t", tc, node, got, want)
			}
			if command := fmt.Sprint(o.at("services." + node + ".command")); (command == "serve --member-proof=token") != (tc.tokens != "") {
				t.Errorf("%+v: %s runs %s, want --member-proof=token exactly when there are tokens", tc, node, command)
			}
			if target := o.at("services." + node + ".configs[0].target"); file != "" && target != file {
				t.Errorf("%+v: %s reads %s, but the tokens are in %v", tc, node, file, target)
			}
		}
		if content := fmt.Sprint(o.at("configs.tokens.content")); tc.tokens != "" && !strings.HasSuffix(content, "\n"+line+"\n") {
			t.Errorf("the token file is %q", content)
		}
	}
}

// TestBalancer validates haproxy.cfg with haproxy and checks its list of servers.
func TestBalancer(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "haproxy"), "-c", "-f", "haproxy.cfg").CombinedOutput()
	if err != nil || strings.Contains(string(out), "WARNING") {
		t.Errorf("haproxy: %v\n%s", err, out)
	}
	text, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	var servers []string
	for _, m := range regexp.MustCompile(`(?m)^ +server (\S+) (\S+):8080$`).FindAllStringSubmatch(string(text), -1) {
		servers = append(servers, m[2])
	}
	if !slices.Equal(servers, composeNodes) {
		t.Errorf("got the servers %q, want %q", servers, composeNodes)
	}
}
