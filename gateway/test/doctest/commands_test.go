package doctest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// substitution matches a variable, or a command substitution that does not run sluice.
	substitution = regexp.MustCompile(`\$\w+|\$\{[^}]*\}|\$\((cat|hostname|jq|openssl|pidof)\b[^()]*\)`)
	shellWord    = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"|;&<>()])+|[|;&<>()\n]`)
	comment      = regexp.MustCompile(`(?m)(^|\s)#.*$|\s\d>`)
	assignment   = regexp.MustCompile(`^\w+=`)
)

// sluiceCommands returns the arguments of each call of sluice in a script. Variables
// and substitutions are replaced by 1.
func sluiceCommands(script string) [][]string {
	script = comment.ReplaceAllString(strings.ReplaceAll(script, "\\\n", " "), ";")
	var commands [][]string
	var words []string
	for _, word := range shellWord.FindAllString(substitution.ReplaceAllString(script, "1")+"\n", -1) {
		if len(word) > 1 || !strings.Contains("|;&<>()\n", word) {
			words = append(words, strings.NewReplacer(`"`, "", `'`, "").Replace(word))
			continue
		}
		if args, ok := sluiceArguments(words); ok {
			commands = append(commands, args)
		}
		words = nil
	}
	return commands
}

// sluiceArguments returns the arguments if a simple command runs sluice, directly or
// through a launcher.
func sluiceArguments(words []string) ([]string, bool) {
	isSluice := func(word string) bool { return word == "sluice" || strings.HasSuffix(word, "/sluice") }
	for len(words) > 0 && (assignment.MatchString(words[0]) || slices.Contains([]string{"sudo", "until", "while", "do", "if", "then"}, words[0])) {
		words = words[1:]
	}
	switch {
	case len(words) > 0 && isSluice(words[0]):
		return words[1:], true
	case len(words) > 0 && words[0] == "systemd-run", slices.Contains(words, "exec"):
		for i, word := range slices.Backward(words) {
			if isSluice(word) && !assignment.MatchString(word) {
				return words[i+1:], true
			}
		}
	}
	return nil, false
}

func TestSluiceCommands(t *testing.T) {
	got := sluiceCommands("A=$(cat a) sluice doctor \\\n \"$url\" 2>log # sluice no\nsystemctl restart sluice\n" +
		"x=$(./sluice token --name 'A b' | cat)\ndocker exec sluice /usr/bin/sluice health")
	want := [][]string{{"doctor", "1"}, {"token", "--name", "A b"}, {"health"}}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestSectionsAreCovered checks that the tests that share a page leave out no example.
func TestSectionsAreCovered(t *testing.T) {
	call, covered := regexp.MustCompile(`openPage\(t, "([^"]+)",((?:\s*"[^"]*",?)+)`), map[string]string{}
	for _, name := range sourceFiles(t) {
		if strings.HasPrefix(name, "gateway/test/doctest/") {
			for _, m := range call.FindAllStringSubmatch(readFile(t, name), -1) {
				covered[m[1]] += m[2]
			}
		}
	}
	for name, sections := range covered {
		for _, b := range parseMarkdown(readFile(t, name)).blocks {
			if b.isShell() && !strings.Contains(sections, `"`+b.section+`"`) {
				t.Errorf("%s:%d: no test opens the section %q", name, b.line, b.section)
			}
		}
	}
}
