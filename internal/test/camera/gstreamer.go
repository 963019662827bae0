package camera

import (
	_ "embed" // the script
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

//go:embed testdata/server.py
var serverScript string

// GStreamer is GStreamer's RTSP server on 127.0.0.1. It requires Digest authentication as "admin"
// with the password "p@ss:w/rd".
type GStreamer struct {
	Port    int
	Process *os.Process
	// Close kills the server and waits for it. It is also called when the test ends.
	Close func()
}

// StartGStreamer serves pipelines at /0, /1 and so on. The port 0 means a free one.
func StartGStreamer(t testing.TB, port int, pipelines ...string) GStreamer {
	t.Helper()
	testenv.Need(t, testenv.Root)
	root := filepath.Join(testenv.ToolDir(t), "clients", "root")
	found, _ := filepath.Glob(root + "/usr/lib/*/libgstrtspserver*")
	if len(found) == 0 {
		testenv.Missing(t, "gst-rtsp-server: run scripts/deps doctest")
	}
	libraries := fmt.Sprintf("LD_LIBRARY_PATH=%s/blas:%[1]s/lapack:%[1]s/pulseaudio", strings.TrimPrefix(filepath.Dir(found[0]), root))
	cmd := exec.Command(testenv.Tool(t, "chroot"), append([]string{root, "/usr/bin/python3", "-c", serverScript, strconv.Itoa(port)}, pipelines...)...)
	cmd.Env, cmd.Stderr = []string{"HOME=/tmp", libraries}, os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	g := GStreamer{Process: cmd.Process, Close: sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})}
	t.Cleanup(g.Close)
	if _, err := fmt.Fscan(out, &g.Port); err != nil {
		t.Fatalf("GStreamer printed no port: %v", err)
	}
	return g
}
