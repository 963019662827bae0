//go:build e2e && linux

package compat

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

const module = "github.com/sluicemedia/sluice"

func TestGoAPI(t *testing.T) {
	t.Parallel()
	root := gatewaytest.Root(t)
	readSources(t, root) // the test cache does not see the files that apidiff reads
	apidiff, current := buildAPIDiff(t), filepath.Join(t.TempDir(), "api.zip")
	run(t, root, apidiff, "-m", "-w", current, module)
	eachRelease(t, func(t *testing.T, dir string) {
		t.Helper()
		// apidiff exits 0 even when it finds changes.
		out := run(t, root, apidiff, "-m", "-incompatible", filepath.Join(dir, "api.zip"), current)
		for change := range strings.Lines(out) {
			change = strings.TrimSpace(change)
			if !isRawMessageAlias(change) {
				t.Errorf("incompatible change: %s", change)
			}
		}
	})
}

// isRawMessageAlias reports whether apidiff's only complaint is that Go 1.27 has made
// json.RawMessage an alias of jsontext.Value. Releases that were pinned with Go 1.26 have a defined type.
func isRawMessageAlias(change string) bool {
	const alias = "encoding/json.RawMessage"
	_, types, _ := strings.Cut(change, ": changed from ")
	before, after, _ := strings.Cut(types, " to ")
	return strings.Contains(before, alias) && before == strings.ReplaceAll(after, "encoding/json/jsontext.Value", alias)
}

func TestOnlyTheAliasIsAccepted(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]bool{
		"- ./a.T.F: changed from encoding/json.RawMessage to encoding/json/jsontext.Value":            true,
		"- ./a.F: changed from func(encoding/json.RawMessage) to func(encoding/json.RawMessage)":      true,
		"- ./a.F: changed from func(encoding/json.RawMessage) to func(encoding/json.RawMessage, int)": false,
		"- ./a.T.F: changed from encoding/json.RawMessage to []byte":                                  false,
		"- ./a.F: changed from func(T) to func(T)":                                                    false,
		"- ./a.T: old is comparable, new is not":                                                      false,
	} {
		if got := isRawMessageAlias(change); got != want {
			t.Errorf("%s: got %v, want %v", change, got, want)
		}
	}
}

// buildAPIDiff returns the path of the apidiff that the module in the folder apidiff pins.
func buildAPIDiff(t *testing.T) string {
	t.Helper()
	const command = "golang.org/x/exp/cmd/apidiff"
	if out, err := exec.CommandContext(t.Context(), "go", "-C", "apidiff", "list", "-deps", command).CombinedOutput(); err != nil {
		testenv.Missing(t, "the source of apidiff from a Go module proxy: "+string(out))
	}
	program := filepath.Join(t.TempDir(), "apidiff")
	run(t, "apidiff", "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", program, command)
	return program
}
