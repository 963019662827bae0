//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// containers is a set of network namespaces on one bridge that resolve each other by
// name, like the containers of a Compose file.
type containers struct {
	t      *testing.T
	lab    *gatewaytest.Lab
	spaces map[string]*gatewaytest.Namespace
	hosts  string
}

func newContainers(t *testing.T, names ...string) *containers {
	t.Helper()
	c := &containers{t: t, lab: gatewaytest.NewLab(t), spaces: map[string]*gatewaytest.Namespace{}}
	hub := c.lab.Namespace("switch").Name
	c.ip("-n", hub, "link", "add", "switch", "type", "bridge", "forward_delay", "0")
	c.ip("-n", hub, "link", "set", "switch", "up")
	for i, name := range names {
		space := c.lab.Namespace(name)
		c.spaces[name] = space
		c.ip("-n", space.Name, "link", "add", "eth0", "type", "veth", "peer", "name", name, "netns", hub)
		c.ip("-n", hub, "link", "set", name, "master", "switch", "up")
		c.ip("-n", space.Name, "addr", "add", c.address(i)+"/24", "dev", "eth0")
		c.ip("-n", space.Name, "link", "set", "eth0", "up")
		c.hosts += c.address(i) + " " + name + "\n"
	}
	for _, space := range c.spaces {
		dir := filepath.Join("/etc/netns", space.Name) // ip netns exec mounts its files over those in /etc
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := os.RemoveAll(dir); err != nil {
				t.Error(err)
			}
			_ = os.Remove(filepath.Dir(dir)) // fails if other namespaces use it
		})
		if err := os.WriteFile(filepath.Join(dir, "hosts"), []byte("127.0.0.1 localhost\n"+c.hosts), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c *containers) address(i int) string { return fmt.Sprintf("172.30.0.%d", i+2) }

func (c *containers) ip(args ...string) {
	c.t.Helper()
	if out, err := exec.CommandContext(c.t.Context(), gatewaytest.Tool(c.t, "ip"), args...).CombinedOutput(); err != nil {
		c.t.Fatalf("ip %q: %v\n%s", args, err, out)
	}
}

// command returns a command that runs in a container with only PATH and the given
// environment.
func (c *containers) command(name string, environment []string, args ...string) *exec.Cmd {
	cmd := c.spaces[name].Command(c.t.Context(), args[0], args[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, environment...)
	return cmd
}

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

// startBalancer runs haproxy. Docker's DNS server is absent, so names resolve only
// through the hosts file.
func (c *containers) startBalancer(file string) {
	c.t.Helper()
	text, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		c.t.Fatal(err)
	}
	config, _, found := strings.Cut(strings.Replace(string(text), " resolvers docker ", " ", 1), "\nresolvers docker\n")
	if !found {
		c.t.Fatal("haproxy.cfg does not use Docker's DNS server")
	}
	if err := os.WriteFile(file, []byte(config+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	gatewaytest.StartProcess(c.t, "haproxy", c.command("balancer", nil, gatewaytest.Tool(c.t, "haproxy"), "-f", file), nil)
}
