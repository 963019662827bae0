//go:build e2e && linux

package harness

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// The commits of releases that tests run. A control runs the last one.
const (
	ThirdRelease  = "5ba011f2"
	FourthRelease = "ed8f56ca"
	LastRelease   = "e2c85941"
)

// BuildRelease returns the path of the program at a commit of this repository. It builds
// the program once, and keeps it with the tools. It embeds this tree's hls.js, if that has been fetched.
func BuildRelease(t *testing.T, commit string) string {
	t.Helper()
	thirdParty := filepath.Join(gatewaytest.Root(t), "web", "third_party")
	hlsJS, _ := os.ReadFile(filepath.Join(thirdParty, "hls.min.js")) // empty without make hlsjs
	kept := filepath.Join(testenv.ToolDir(t), "releases", fmt.Sprintf("%s-%08x", commit, crc32.ChecksumIEEE(hlsJS)))
	program := filepath.Join(kept, "sluice")
	if _, err := os.Stat(program); err == nil {
		return program
	}
	if err := os.MkdirAll(kept, 0o755); err != nil {
		t.Fatal(err)
	}
	// Another package's test may be building the same commit.
	unfinished := fmt.Sprint(program, ".", os.Getpid())
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", gatewaytest.Root(t), "archive", "-o", archive, commit},
		{"tar", "-xf", archive},
		{"cp", "-R", thirdParty, "web"},
		{"go", "build", "-buildvcs=false", "-o", unfinished, "."},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	if err := os.Rename(unfinished, program); err != nil {
		t.Fatal(err)
	}
	return program
}

// BuildWithoutHLSJS returns the path of the program as a plain go build of a fresh clone makes it.
func BuildWithoutHLSJS(t *testing.T) string {
	t.Helper()
	absent := map[string]string{}
	for _, name := range []string{"hls.min.js", "hls.js.LICENSE.txt"} {
		absent[filepath.Join(gatewaytest.Root(t), "web", "third_party", name)] = ""
	}
	overlay, err := json.Marshal(map[string]any{"Replace": absent})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "sluice")
	build := exec.Command("go", "build", "-overlay", WriteFileIn(t, t.TempDir(), "overlay.json", overlay), "-o", program, ".")
	build.Dir = gatewaytest.Root(t)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}
