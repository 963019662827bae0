//go:build e2e && linux

package compat

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestSurface(t *testing.T) {
	t.Parallel()
	root := gatewaytest.Root(t)
	current := surface(t, root, build(t, root))
	eachRelease(t, func(t *testing.T, dir string) {
		t.Helper()
		for line := range strings.SplitSeq(strings.TrimSpace(string(readFile(t, dir, "surface.txt"))), "\n") {
			if !slices.Contains(current, line) {
				t.Errorf("removed or changed: %s", line)
			}
		}
	})
}

// build compiles the program in root, together with testdata/flags.go, and returns its path.
func build(t *testing.T, root string) string {
	t.Helper()
	probe, err := filepath.Abs("testdata/flags.go")
	must(t, err)
	config, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, "compat_flags.go"): probe}})
	must(t, err)
	dir := t.TempDir()
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "sluice")
	must(t, os.WriteFile(overlay, config, 0o600))
	run(t, root, "go", "build", "-buildvcs=false", "-ldflags=-s", "-overlay", overlay, "-o", program, ".")
	return program
}

// surface lists the commands, flags, routes, problem types and metrics of a
// program built from root. A compatible change only adds lines.
func surface(t *testing.T, root, program string) []string {
	t.Helper()
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{program}, Flags: []string{"--turn=127.0.0.1:0", "--aliases=mediamtx,broadcast-box"},
	})
	sources := readSources(t, root)
	lines := slices.Concat(
		strings.Split(run(t, root, program, "compat-flags"), "\n"),
		routes(t, node, string(readFile(t, root, "openapi.yaml"))),
		problems(t, node, sources),
		metrics(t, node, sources),
	)
	must(t, node.Stop())
	slices.Sort(lines)
	return slices.Compact(lines)
}

// routes asks the node which methods each documented path allows.
func routes(t *testing.T, node *gatewaytest.Binary, openAPI string) (lines []string) {
	t.Helper()
	parameter := regexp.MustCompile(`\{\w+\}`)
	aliases := []string{"/{room}/whip", "/{room}/whep", "/api/whip", "/api/whep"}
	for _, path := range append(matches(`(?m)^  (/\S*):`, openAPI), aliases...) {
		resp, _ := request{Method: "TRACE", Path: parameter.ReplaceAllString(path, "x")}.send(t, node.URL)
		for _, method := range matches(`(\w+)`, resp.Header.Get("Allow")) {
			lines = append(lines, "route "+parameter.ReplaceAllString(path, "{}")+" "+method)
		}
	}
	for _, path := range []string{"/metrics", "/healthz", "/readyz", "/startupz", "/debug/pprof/"} {
		if resp, _ := (request{Method: "GET", Path: path}).send(t, "http://"+node.Admin); resp.StatusCode/100 != 4 {
			lines = append(lines, "admin-route "+path+" GET")
		}
	}
	return lines
}

// problems lists the problem types and session causes that the node explains.
// There is no index of them, so it tries every suitable string in the sources.
func problems(t *testing.T, node *gatewaytest.Binary, sources string) (lines []string) {
	t.Helper()
	for _, name := range matches(`"([a-z][a-z0-9-]+)"`, sources) {
		resp, page := request{Method: "GET", Path: "/problems/" + name}.send(t, node.URL)
		if resp.StatusCode/100 != 2 {
			continue
		}
		lines = append(lines, "problem "+name)
		for _, status := range matches(`HTTP status (\d+)`, string(page)) {
			lines = append(lines, "problem "+name+" status="+status)
		}
	}
	return lines
}

// metrics lists the names in the sources, and the types of those that an idle node exports.
func metrics(t *testing.T, node *gatewaytest.Binary, sources string) (lines []string) {
	t.Helper()
	_, scrape := request{Method: "GET", Path: "/metrics"}.send(t, "http://"+node.Admin)
	for _, metric := range append(matches(`"(sluice_\w+)"`, sources), matches(`(?m)^# TYPE (sluice_.*)`, string(scrape))...) {
		lines = append(lines, "metric "+metric)
	}
	return lines
}

// matches returns the distinct values of the pattern's first group.
func matches(pattern, text string) (values []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		values = append(values, match[1])
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// readSources concatenates the Go files below root, without tests.
func readSources(t *testing.T, root string) string {
	t.Helper()
	var text strings.Builder
	must(t, fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && (d.Name()[0] == '.' || d.Name() == "testdata" || d.Name() == "node_modules"):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			text.Write(readFile(t, root, path))
		}
		return nil
	}))
	return text.String()
}
