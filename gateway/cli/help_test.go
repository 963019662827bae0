package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/version"
)

// allCommands returns the program and all its commands, parents first.
func allCommands(t *testing.T) []*kong.Node {
	t.Helper()
	root, err := commandTree()
	if err != nil {
		t.Fatal(err)
	}
	nodes := []*kong.Node{root}
	for i := 0; i < len(nodes); i++ {
		nodes = append(nodes, nodes[i].Children...)
	}
	return nodes
}

func TestVersion(t *testing.T) {
	if r := sluice(t, "--version").expect(t, 0, "sluice "); strings.Count(r.stdout, "\n") != 1 {
		t.Errorf("got %q, want one line", r.stdout)
	}
	version.Release = "v1.2.3"
	defer func() { version.Release = "" }()
	t.Setenv("SLUICE_VERSION", "latest") // common in Compose files
	sluice(t, "--version").expect(t, 0, "sluice v1.2.3\n")
	sluice(t, "version").expect(t, 0, "sluice v1.2.3\ncommit ")
}

func TestHelpOfEveryCommand(t *testing.T) {
	t.Parallel()
	nodes := allCommands(t)
	man := strings.NewReplacer(`\-`, "-", `\:`, "").Replace(manPage(nodes[0]))
	for _, node := range nodes {
		path, help := commandPath(node), commandHelp(node)
		for line := range strings.Lines(help) {
			if len(line) > helpWidth+1 {
				t.Errorf("%s: %q is wider than %d columns", path, line, helpWidth)
			}
		}
		if !strings.Contains(man, path) {
			t.Errorf("%s is missing from the man page", path)
		}
		for _, flag := range node.Flags {
			if node.Parent != nil && (flag.Help == "" || !strings.Contains(man, flagSyntax(flag))) {
				t.Errorf("%s: --%s has no help, or is missing from the man page", path, flag.Name)
			}
		}
	}
}

// TestSettingsShareTheirGroups compares help, the sample file and the reference.
func TestSettingsShareTheirGroups(t *testing.T) {
	t.Parallel()
	root := allCommands(t)[0]
	for _, flag := range root.DefaultCmd.Flags {
		if flag.Group == nil || flag.Tag.PlaceHolder == "" && !flag.IsBool() {
			t.Fatalf("--%s needs a group tag and a placeholder tag", flag.Name)
		}
	}
	outline := func(text, pattern string) (names []string) {
		for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
			names = append(names, m[1]+m[2])
		}
		return slices.DeleteFunc(names, func(name string) bool { return name == "config" }) // it has no key
	}
	all := sluice(t, "help", "settings").expect(t, 0, "[default: 300s; $SLUICE_DRAIN_DEADLINE; live]", "--[no-]simulcast", "--log-format auto|text|json\n")
	want := outline(all.stdout, `^(\w+):$|^  --(?:\[no-\])?([a-z-]+)`)
	if len(want) != len(root.DefaultCmd.Flags)-1+len(topics(root)) {
		t.Errorf("help lists %q, want every topic and setting", want)
	}
	if got := outline(gateway.Sample(), `^# ---- (\w+)|^#([a-z-]+):`); !slices.Equal(got, want) {
		t.Errorf("sample: got %q, want %q", got, want)
	}
	_, reference, _ := strings.Cut(gateway.Markdown(), "## Settings")
	if got := outline(reference, "^### (\\w+)|^\\| `--([a-z-]+)"); !slices.Equal(got, want) {
		t.Errorf("reference: got %q, want %q", got, want)
	}
	if r := sluice(t, "help", "settings", "https", "join").expect(t, 0, "--hsts", "  --join HOST:PORT,...\n"); strings.Contains(r.stdout, "--relay") {
		t.Errorf("got other settings too:\n%s", r.stdout)
	}
	for subject, flags := range subjects {
		r := sluice(t, "help", "settings", subject)
		for _, flag := range flags {
			if !regexp.MustCompile(`\n  --(\[no-])?` + flag + `[ \n]`).MatchString(r.stdout) {
				t.Errorf("the topic %s lacks --%s", subject, flag)
			}
		}
	}
	sluice(t, "help", "settings", "nonsense").expect(t, 2, "network, https")
}

func TestManPageKeepsTextLiteral(t *testing.T) {
	t.Parallel()
	var m roff
	m.text(".PP", ".so file\n'a' \\fB --x")
	if got, want := m.String(), ".PP\n\\&.so file\n\\(aqa\\(aq \\efB \\-\\-x\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if first := sluice(t, "help", "--man").expect(t, 0, ".TH SLUICE 1"); first != sluice(t, "help", "--man") {
		t.Error("the man page differs between runs")
	}
}

func TestHelpNamesDVRAndOtherProtocols(t *testing.T) {
	for _, topic := range []string{"dvr", "rewind"} {
		sluice(t, "help", "settings", topic).expect(t, 0, "--dvr-dir", "--dvr-size", "--dvr-store")
	}
	sluice(t, "--help").expect(t, 0, "RTMP", "SRT", "cameras")
	sluice(t, "serve", "--help").expect(t, 0, "--rtmp", "--srt", "--dial-allow")
}
