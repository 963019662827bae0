//go:build e2e && long && linux

package deploy_test

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestPlayground runs the script of `make cluster` and interrupts its process group, as
// Ctrl-C does.
func TestPlayground(t *testing.T) {
	tmp := t.TempDir()
	cmd := exec.Command("../scripts/cluster", gatewaytest.Build(t))
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	up := make(chan struct{})
	var urls []string
	p := gatewaytest.StartProcess(t, "scripts/cluster", cmd, func(line string) bool {
		if strings.HasPrefix(line, "node") && strings.Contains(line, "/publish/") {
			urls = append(urls, strings.Fields(line)[1])
		}
		if strings.Contains(line, "Ctrl-C") {
			close(up)
		}
		return true
	})
	select {
	case <-up:
	case <-p.Done():
		t.Fatalf("the script exited early: %v", p.Err())
	case <-time.After(2 * time.Minute):
		t.Fatal("the nodes are not up after two minutes")
	}
	if len(urls) != 3 {
		t.Errorf("got the URLs %q, want three", urls)
	}
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.Done():
	case <-time.After(20 * time.Second):
		t.Fatal("the script is still running after Ctrl-C")
	}
	if err := syscall.Kill(-cmd.Process.Pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("processes are left: %v", err)
	}
	for _, address := range []string{"127.0.0.1:8081", "127.0.0.1:8082", "127.0.0.1:8083"} {
		if c, err := net.Dial("tcp", address); err == nil {
			c.Close()
			t.Errorf("%s still accepts connections", address)
		}
	}
	if left, err := filepath.Glob(filepath.Join(tmp, "*")); err != nil || len(left) > 0 {
		t.Errorf("files are left: %q, %v", left, err)
	}
}
