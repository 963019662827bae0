//go:build e2e

package deploy_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// checkSettings validates a node's settings with its configuration parser.
func checkSettings(t *testing.T, settings map[string]any) {
	t.Helper()
	text, err := yaml.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "sluice.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := gateway.LoadFile(file); err != nil {
		t.Errorf("a node refuses these settings: %v\n%s", err, text)
	}
}

// settingOf converts a variable such as SLUICE_DRAIN_DEADLINE to the setting
// drain-deadline. It returns false for a variable without the prefix.
func settingOf(variable string) (string, bool) {
	name, ok := strings.CutPrefix(variable, gateway.EnvPrefix+"_")
	return strings.ToLower(strings.ReplaceAll(name, "_", "-")), ok
}

// checkEnvironment validates the settings in a node's environment.
func checkEnvironment(t *testing.T, environment map[string]string) {
	t.Helper()
	settings := map[string]any{}
	for variable, value := range environment {
		if name, ok := settingOf(variable); ok && value != "" && name != "config" {
			settings[name] = value
		}
	}
	checkSettings(t, settings)
}

// checkGracePeriod checks that the time before SIGKILL is the drain deadline plus 30 s.
func checkGracePeriod(t *testing.T, grace time.Duration, deadline string) {
	t.Helper()
	d, err := time.ParseDuration(deadline)
	if err != nil {
		t.Fatal(err)
	}
	if grace != d+30*time.Second {
		t.Errorf("a node is killed after %v, but drains for up to %v: want 30 s more", grace, d)
	}
}

// readUnit returns the keys of the systemd unit. For a repeated key it returns the last
// value.
func readUnit(t *testing.T) map[string]string {
	t.Helper()
	return readKeyValues(t, "systemd/sluice.service", "")
}

// readKeyValues returns the KEY=VALUE lines of a file, including those prefixed with
// comment.
func readKeyValues(t *testing.T, file, comment string) map[string]string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	found := map[string]string{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := strings.TrimPrefix(lines.Text(), comment)
		if key, value, ok := strings.Cut(line, "="); ok && !strings.ContainsAny(key, "# ") {
			found[key] = value
		}
	}
	return found
}

func TestUnitSettings(t *testing.T) {
	inUse, all := readKeyValues(t, "systemd/sluice.env", ""), readKeyValues(t, "systemd/sluice.env", "#")
	if len(inUse) == 0 || len(all) <= len(inUse) {
		t.Fatalf("%d settings, %d with those that are commented out", len(inUse), len(all))
	}
	checkEnvironment(t, inUse)
	checkEnvironment(t, all)
	grace, err := time.ParseDuration(readUnit(t)["TimeoutStopSec"] + "s")
	if err != nil {
		t.Fatal(err)
	}
	checkGracePeriod(t, grace, all["SLUICE_DRAIN_DEADLINE"])
	defaults, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	checkGracePeriod(t, grace, defaults.DrainDeadline.String())
}

// readDockerfile returns the arguments of each instruction, by the text after the FROM of
// its stage.
func readDockerfile(t *testing.T) map[string]map[string][]string {
	t.Helper()
	text, err := os.ReadFile("Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	stages, stage := map[string]map[string][]string{}, ""
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		switch instruction, args, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "", "#":
		case "FROM":
			stage, stages[args] = args, map[string][]string{}
		default:
			stages[stage][instruction] = append(stages[stage][instruction], args)
		}
	}
	if stage != "minimal" {
		t.Fatalf("got the default stage %q, want minimal", stage)
	}
	return stages
}

var buildLine = regexp.MustCompile(`(?m)^ +(CGO_ENABLED=0 .*go build .*) -o (\S+) \.$`)

// TestImage runs the Dockerfile's go build with -n and without a network, and checks
// its other instructions as text. No container engine is available, and a real build
// with these flags takes minutes. TestE2EDist runs an image with the same settings.
func TestImage(t *testing.T) {
	text, err := os.ReadFile("Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	m := buildLine.FindSubmatch(text)
	if m == nil {
		t.Fatal("no line of the Dockerfile builds the program")
	}
	cmd := exec.CommandContext(t.Context(), testenv.Tool(t, "sh"), "-c", string(m[1])+" -n -o /dev/null .")
	cmd.Dir = ".."
	cmd.Env = append(os.Environ(), "GOPROXY=off", "VERSION=1.2.3")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "/internal/base/version.Release=1.2.3") {
		t.Errorf("got %v, want a build that sets the version\n%s", err, out)
	}
	stages := readDockerfile(t)
	for instruction, want := range map[string]string{
		"USER": "65532:65532", "STOPSIGNAL": "SIGTERM", "ENTRYPOINT": `["/usr/local/bin/sluice"]`,
		"COPY":        "--from=build " + string(m[2]) + " /usr/local/bin/sluice",
		"HEALTHCHECK": `CMD ["/usr/local/bin/sluice", "health"]`,
		"LABEL":       `org.opencontainers.image.version="$VERSION"`,
	} {
		if got := strings.Join(stages["scratch AS minimal"][instruction], "\n"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", instruction, got, want)
		}
	}
	if stages["minimal AS ffmpeg"] == nil {
		t.Error("the Dockerfile has no target ffmpeg that extends the default image")
	}
}

// TestImageToolchains checks that the image is built with the versions that the project requires.
func TestImageToolchains(t *testing.T) {
	for _, tool := range []struct{ image, file, requirement string }{
		{"golang", "../go.mod", `(?m)^go (\d+\.\d+)`},
		{"node", "../web/package.json", `"node": ">=(\d+)"`},
	} {
		want := firstSubmatch(t, tool.file, tool.requirement)
		if got := firstSubmatch(t, "Dockerfile", `(?m)^FROM .* `+tool.image+`:([\d.]+)`); got != want {
			t.Errorf("got the image %s:%s, want version %s as in %s", tool.image, got, want, tool.file)
		}
	}
}

// firstSubmatch returns the text of the first group of a pattern in a file.
func firstSubmatch(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(pattern).FindSubmatch(text)
	if m == nil {
		t.Fatalf("nothing in %s matches %s", file, pattern)
	}
	return string(m[1])
}
