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

// composeConfig runs `docker compose config` on copies of the Compose files, beside the
// given extra files. It returns the project, or the error that a user would see.
func composeConfig(t *testing.T, extra map[string]string, files ...string) (object, error) {
	t.Helper()
	dir := t.TempDir()
	shipped, err := filepath.Glob("compose.*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range shipped {
		writeComposeFile(t, filepath.Join(dir, name), readComposeFile(t, name))
	}
	for name, text := range extra {
		writeComposeFile(t, filepath.Join(dir, name), text)
	}
	var args []string
	for _, name := range files {
		args = append(args, "-f", filepath.Join(dir, name))
	}
	cmd := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "docker-compose"), append(args, "config", "--format=json")...)
	// Keep the user's variables, Docker settings and engine out of the test.
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "DOCKER_HOST=unix://" + filepath.Join(dir, "none.sock")}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr.String())
	}
	if stderr.Len() > 0 {
		t.Errorf("docker compose warns: %s", stderr.String())
	}
	var o object
	return o, json.Unmarshal(out, &o)
}

func readComposeFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeComposeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// dotEnv returns a .env file with the variables, or no file if there are none.
func dotEnv(variables map[string]string) map[string]string {
	files := map[string]string{}
	for name, value := range variables {
		files[".env"] += name + "=" + value + "\n"
	}
	return files
}

// loadCompose returns compose.yaml as Docker Compose resolves it with the variables in .env.
func loadCompose(t *testing.T, variables map[string]string) object {
	t.Helper()
	o, err := composeConfig(t, dotEnv(variables), "compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// serviceWords returns a list of a service, such as its command.
func serviceWords(o object, service, path string) (words []string) {
	list, _ := o.at("services." + service + "." + path).([]any)
	for _, word := range list {
		words = append(words, fmt.Sprint(word))
	}
	return words
}

// healthArguments returns the arguments with which a service's health check runs the
// image's program.
func healthArguments(t *testing.T, o object, service string) []string {
	t.Helper()
	check := serviceWords(o, service, "healthcheck.test")
	if len(check) < 3 || check[0] != "CMD" || !strings.Contains(readComposeFile(t, "Dockerfile"), `ENTRYPOINT ["`+check[1]+`"]`) {
		t.Fatalf("%s: got the health check %q, want the image's entry point without a shell", service, check)
	}
	return check[2:]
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
		healthArguments(t, o, name)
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

// checkOneBuild requires that a single service builds the image, and that no other would pull it instead.
func checkOneBuild(t *testing.T, o object) {
	t.Helper()
	if o.at("services.ca.build") == nil {
		t.Error("ca does not build the image")
	}
	for _, name := range composeNodes {
		service := "services." + name
		if o.at(service+".build") != nil || o.at(service+".image") != o.at("services.ca.image") || o.at(service+".pull_policy") != "never" {
			t.Errorf("%s: got %v, want the image of ca, without a build or a pull", name, o.at(service))
		}
	}
}

func TestComposeBuildsOnce(t *testing.T) { checkOneBuild(t, loadCompose(t, nil)) }

const composeToken = "a-long-secret-for-the-test"

// publicVariables returns the variables that expose compose.yaml.
func publicVariables() map[string]string {
	return map[string]string{
		"SLUICE_LISTEN": "0.0.0.0", "SLUICE_TOKENS": composeToken + " * all",
		"SLUICE_URL": "https://media.example.org", "SLUICE_ADVERTISE": "203.0.113.7",
	}
}

// TestComposeIsPrivate checks that tokens turn authentication on, with or without
// SLUICE_LISTEN, and that all ports are on loopback unless SLUICE_LISTEN is set.
func TestComposeIsPrivate(t *testing.T) {
	for _, variables := range []map[string]string{nil, {"SLUICE_TOKENS": composeToken + " * admin"}, publicVariables()} {
		o, tokens := loadCompose(t, variables), variables["SLUICE_TOKENS"]
		for _, service := range append([]string{"balancer"}, composeNodes...) {
			for i := range serviceWords(o, service, "ports") {
				got, want := o.at(fmt.Sprintf("services.%s.ports[%d].host_ip", service, i)), cmp.Or(variables["SLUICE_LISTEN"], "127.0.0.1")
				if got != want {
					t.Errorf("%v: %s listens on %v, want %s", variables, service, got, want)
				}
			}
		}
		for _, node := range composeNodes {
			file := environment(o, node)["SLUICE_AUTH_TOKEN_FILE"]
			if got, want := file != "", tokens != ""; got != want {
				t.Errorf("%v: %s authenticates: got %t, want %t", variables, node, got, want)
			}
			if target := o.at("services." + node + ".configs[0].target"); file != "" && target != file {
				t.Errorf("%v: %s reads %s, but the tokens are in %v", variables, node, file, target)
			}
		}
		if content := fmt.Sprint(o.at("configs.tokens.content")); tokens != "" && !strings.HasSuffix(content, "\n"+tokens+"\n") {
			t.Errorf("the token file is %q", content)
		}
	}
}

func TestComposeReportsMissingValues(t *testing.T) {
	for file, needed := range map[string][]string{
		"compose.yaml":       {"SLUICE_TOKENS", "SLUICE_URL", "SLUICE_ADVERTISE"},
		"compose.https.yaml": {"SLUICE_TOKENS", "SLUICE_ACME_DOMAINS"},
	} {
		for _, name := range needed {
			variables := publicVariables()
			variables["SLUICE_ACME_DOMAINS"] = "media.example.org"
			delete(variables, name)
			if _, err := composeConfig(t, dotEnv(variables), file); err == nil || !strings.Contains(err.Error(), name+" is missing") {
				t.Errorf("%s without %s: got the error %v, want one that names it", file, name, err)
			}
		}
	}
}

func TestComposePassesSettings(t *testing.T) {
	settings := map[string]string{
		"SLUICE_RECORD_KEEP": "1h", "AWS_ACCESS_KEY_ID": "key", "SLUICE_OPEN": "false",
		"SLUICE_DRAIN_DEADLINE": "5m", "SLUICE_SHUTDOWN_DELAY": "5s", "SLUICE_TRUSTED_PROXIES": "172.30.0.0/24",
	}
	variables := publicVariables()
	variables["STOP_GRACE_PERIOD"] = "330s"
	maps.Copy(variables, settings)
	o := loadCompose(t, variables)
	for _, node := range composeNodes {
		got := environment(o, node)
		checkEnvironment(t, got)
		for name, want := range settings {
			if got[name] != want {
				t.Errorf("%s: got %s=%q, want %q", node, name, got[name], want)
			}
		}
		if grace := o.at("services." + node + ".stop_grace_period"); grace != "5m30s" {
			t.Errorf("%s: got the grace period %v, want 5m30s", node, grace)
		}
		if strings.Contains(fmt.Sprint(got), composeToken) {
			t.Errorf("%s has the token in its environment", node)
		}
	}
}

// TestBalancer validates haproxy.cfg with haproxy and checks its list of servers.
func TestBalancer(t *testing.T) {
	for _, env := range [][]string{nil, {"IN_DOCKER=1"}} {
		cmd := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "haproxy"), "-c", "-f", "haproxy.cfg")
		cmd.Env = append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "WARNING") {
			t.Errorf("haproxy with %v: %v\n%s", env, err, out)
		}
	}
	text, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	var servers []string
	for _, m := range regexp.MustCompile(`(?m)^ +server (\S+) (\S+):8080$`).FindAllStringSubmatch(string(text), -1) {
		servers = append(servers, m[2])
	}
	if !slices.Equal(servers, slices.Repeat(composeNodes, 2)) {
		t.Errorf("got the servers %q, want %q in both backends", servers, composeNodes)
	}
}

// TestComposeStreamPorts resolves the overrides of docs/compose.md.
func TestComposeStreamPorts(t *testing.T) {
	_, section, _ := strings.Cut(readComposeFile(t, "../docs/compose.md"), "## RTMP")
	overrides := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(section, 2)
	for i, c := range []struct{ file, service, env string }{
		{"compose.https.yaml", "sluice", "SLUICE_ACME_DOMAINS=media.example.org\nSLUICE_TOKENS=" + composeToken + " * all"},
		{"compose.yaml", "node1", ""},
	} {
		o, err := composeConfig(t, map[string]string{".env": c.env, "override.yaml": overrides[i][1]}, c.file, "override.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if c.file == "compose.yaml" {
			checkOneBuild(t, o)
		}
		settings, ports := environment(o, c.service), strings.Join(serviceWords(o, c.service, "ports"), " ")
		checkEnvironment(t, settings)
		for name, protocol := range map[string]string{"MEDIA": "udp", "RTMP": "tcp", "SRT": "udp", "RTSP": "tcp"} {
			if want := fmt.Sprintf("protocol:%s published%s target%[2]s", protocol, settings["SLUICE_"+name]); !strings.Contains(ports, want) {
				t.Errorf("%s: got the ports %s, want %s", c.file, ports, want)
			}
		}
	}
}
