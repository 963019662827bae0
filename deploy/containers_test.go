//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// containers is a set of network namespaces on one bridge that resolve each other by
// name, like the containers of a Compose file. They have no route to anywhere else.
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
