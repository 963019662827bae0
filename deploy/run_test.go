//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestComposeRuns starts the services of the Compose file with their commands, settings
// and names, and publishes and plays through the balancer. It uses network namespaces
// instead of a container engine, so the file system is shared.
func TestComposeRuns(t *testing.T) {
	program, volumes := gatewaytest.Build(t), t.TempDir()
	inVolume := strings.NewReplacer("/ca/", volumes+"/")
	c := newContainers(t, "node1", "node2", "node3", "balancer", "outside")
	const url = "http://balancer:8080"

	authority := []string{program}
	args, _ := loadCompose(t, nil).at("services.ca.command").([]any)
	for _, a := range args {
		authority = append(authority, inVolume.Replace(fmt.Sprint(a)))
	}
	for range 2 { // Compose runs it on every start
		if out, err := c.command("outside", nil, authority...).CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	for i, name := range composeNodes {
		settings := []string{"SLUICE_DATA=" + filepath.Join(volumes, name)} // set by the image
		for variable, value := range environment(loadCompose(t, map[string]string{"SLUICE_ADVERTISE": c.address(i), "SLUICE_URL": url}), name) {
			settings = append(settings, variable+"="+inVolume.Replace(value))
		}
		gatewaytest.StartProcess(t, name, c.command(name, settings, program), nil)
	}
	c.startBalancer(filepath.Join(volumes, "haproxy.cfg"))

	deadline := time.Now().Add(time.Minute)
	for {
		out, err := c.command("outside", nil, program, "cluster", "status", "--url", url).CombinedOutput()
		if err == nil && strings.Count(string(out), " up ") == len(composeNodes) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("no cluster after a minute: %v\n%s", err, out)
		}
	}
	out, err := c.command("outside", nil, program, "bench", "--whip", url+"/whip/demo", "--whep", url+"/whep/demo", "--viewers=6", "--duration=2s").CombinedOutput()
	if err != nil {
		t.Errorf("through the balancer: %v\n%s", err, out)
	}
}

// startBalancer runs haproxy without IN_DOCKER. Docker's DNS server is absent, so names resolve only
// through the hosts file.
func (c *containers) startBalancer(file string) {
	c.t.Helper()
	text, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		c.t.Fatal(err)
	}
	gatewaytest.StartProcess(c.t, "haproxy", c.command("balancer", nil, gatewaytest.Tool(c.t, "haproxy"), "-f", file), nil)
}
