//go:build linux

package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The type check of web/ holds the client to its declarations, and this test holds those to the pin.
func TestBrowserClient(t *testing.T) {
	t.Parallel()
	current := readFile(t, "../../../web/types/sluice.d.ts")
	for _, change := range breakingChanges(string(readFile(t, "testdata/client-v1.d.ts")), string(current)) {
		t.Error(change)
	}
}

func TestBreakingChanges(t *testing.T) {
	t.Parallel()
	const pinned = "export interface AOptions {\n  a: string;\n}\nexport class B {\n  b(): void;\n}\n"
	for _, tt := range []struct {
		from, to string
		want     int
	}{
		{"  a:", "  /** More. */\n  c?: number;\n  a:", 0},
		{"  b()", "  c: number;\n  b()", 0},
		{"  a:", "  c: number;\n  a:", 1},
		{"b()", "b(c: number)", 1},
		{"  b()", "}\nexport class C {\n  b()", 1},
	} {
		if got := breakingChanges(pinned, strings.Replace(pinned, tt.from, tt.to, 1)); len(got) != tt.want {
			t.Errorf("%q: got %q, want %d changes", tt.to, got, tt.want)
		}
	}
}

// breakingChanges compares two files of TypeScript declarations with one member a line.
func breakingChanges(pinned, current string) (changes []string) {
	before, after := declarations(pinned), declarations(current)
	for _, line := range before {
		if !slices.Contains(after, line) {
			changes = append(changes, "removed or changed: "+line)
		}
	}
	required := regexp.MustCompile(`^(export interface \w+Options \{) \w+:`)
	for _, line := range after {
		if match := required.FindStringSubmatch(line); match != nil && slices.Contains(before, match[1]) && !slices.Contains(before, line) {
			changes = append(changes, "new required option: "+line)
		}
	}
	return changes
}

// declarations returns the lines without comments. Each member follows the first line of its type.
func declarations(text string) (lines []string) {
	var parent string
	for line := range strings.Lines(regexp.MustCompile(`(?s:/\*.*?\*/)|//.*`).ReplaceAllString(text, "")) {
		switch trimmed := strings.Trim(line, " ;\n"); {
		case trimmed == "":
		case line[0] == ' ':
			lines = append(lines, parent+" "+trimmed)
		default:
			parent = trimmed
			lines = append(lines, parent)
		}
	}
	return lines
}
