//go:build e2e && long && linux

package calls_test

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// A page that Vite has built holds an encrypted call with one from its development server.
// Neither loads code from the node.
func TestE2EBundledEncryption(t *testing.T) {
	testenv.Tool(t, "npm")
	project := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-ec", `
		cp testdata/vite/* ../client/testdata/vite/*.json "$1"
		cd "$1"
		npm install --no-audit --ignore-scripts
		client=node_modules/@sluicemedia/client
		mkdir -p $client
		cp -r "$2"/assets/client/* "$2"/npm/package.json "$2"/types/sluice.d.ts $client
		cp "$2"/npm/hlslibrary.js $client/player
		npm run build`, "sh", project, filepath.Join(testenv.ModuleDir(t), "web"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	built := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(project, "dist"))))
	t.Cleanup(built.Close)
	vite := exec.CommandContext(t.Context(), testenv.Tool(t, "node"), "node_modules/vite/bin/vite.js", "--host", "127.0.0.1")
	vite.Dir, vite.Env = project, append(os.Environ(), "NO_COLOR=1", "CI=true") // or it stops at the end of its input
	development := startServer(t, vite)

	r := startEncryptedRoom(t, `"e2ee":true`)
	fragment := "/#server=" + r.node.URL + "&key=" + callKey
	for _, p := range []harness.Page{r.open(built.URL + fragment), r.open(development + fragment)} {
		p.WaitText("body", "from "+built.URL)
		p.WaitText("body", "from "+development)
		p.WaitDecoding()
		p.Until(`performance.getEntriesByType('resource').every(({name}) => !name.endsWith('.js') || name.startsWith(origin))`)
	}
}

// startServer runs a command with the test's context, and returns the first URL that it prints.
func startServer(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	address := regexp.MustCompile(`http://127\.0\.0\.1:\d+`)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if url := address.FindString(lines.Text()); url != "" {
			return url
		}
		t.Log(lines.Text())
	}
	t.Fatalf("%s printed no URL", cmd)
	return ""
}
