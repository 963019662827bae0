package doctest

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
)

// These tests keep the guides true for a reader who has run sluice init, as the README says.

const (
	// settingsHeader begins each block with lines for the reader's configuration file.
	settingsHeader = "# sluice.yaml\n"
	exportToken    = "export SLUICE_TOKEN=$(cat admin.txt)"
)

// guides returns the README and the pages in docs, without the reference and the decisions.
func guides(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(markdownFiles(t), func(name string) bool { return name != "README.md" && path.Dir(name) != "docs" })
}

// eachBlock calls check for every fenced block of the guides.
func eachBlock(t *testing.T, check func(name string, b block)) {
	t.Helper()
	for _, name := range guides(t) {
		for _, b := range parseMarkdown(readFile(t, name)).blocks {
			check(name, b)
		}
	}
}

func TestSettingsOfGuidesAreValid(t *testing.T) {
	file, found := filepath.Join(t.TempDir(), "sluice.yaml"), 0
	eachBlock(t, func(name string, b block) {
		if !strings.HasPrefix(b.code, settingsHeader) {
			return
		}
		found++
		if err := os.WriteFile(file, []byte(b.code), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := gateway.FileResolver(file); err != nil {
			t.Errorf("%s:%d: %v", name, b.line, err)
		}
	})
	if found == 0 {
		t.Errorf("no block begins with %q", settingsHeader)
	}
}

func TestGuidesSendTheToken(t *testing.T) {
	if !strings.Contains(readFile(t, "README.md"), exportToken) {
		t.Errorf("README.md lacks %s, which the commands of the guides need", exportToken)
	}
	request := regexp.MustCompile(`curl .*(/v1/|\$api/).*`)
	credentials := regexp.MustCompile(`Authorization|"\$auth"|/join `) // a join has them in its body
	eachBlock(t, func(name string, b block) {
		for _, command := range request.FindAllString(strings.ReplaceAll(b.code, "\\\n", " "), -1) {
			if !credentials.MatchString(command) {
				t.Errorf("%s:%d: a secured node refuses %s", name, b.line, command)
			}
		}
	})
	doctor := regexp.MustCompile("sluice doctor (URL|http)[^`\n]*")
	for _, name := range guides(t) {
		for _, command := range doctor.FindAllString(readFile(t, name), -1) {
			if !strings.Contains(command, "--token-file") {
				t.Errorf("%s: most checks of %s cannot run on a secured node", name, command)
			}
		}
	}
}
