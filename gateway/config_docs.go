package gateway

import (
	_ "embed"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Sample returns a configuration file with every setting commented out.
func Sample() string {
	var b strings.Builder
	b.WriteString("# Settings of sluice. Uncomment what you change; each is shown with its default.\n")
	for _, group := range optionGroups() {
		fmt.Fprintf(&b, "\n# ---- %s ----\n", group[0].group)
		for _, o := range group {
			if o.inFile {
				b.WriteString(o.sample())
			}
		}
	}
	return b.String()
}

// sample returns the setting's paragraph in the sample file.
func (o option) sample() string {
	lines := wrap(o.help, 98)
	if !o.reload {
		lines = append(lines, "Needs a restart.")
	}
	return fmt.Sprintf("\n# %s\n#%s: %s\n", strings.Join(lines, "\n# "), o.name, quoteYAML(o.def))
}

// formats is the part of docs/reference/configuration.md about checks, values and files.
//
//go:embed formats.txt
var formats string

// Markdown returns the contents of docs/reference/configuration.md.
func Markdown() string {
	var b strings.Builder
	b.WriteString(`# Configuration

Generated from the fields of ` + "`gateway.Config`" + `; do not edit. Every setting is a flag of ` + "`sluice serve`" + `, an environment
variable and a key of the YAML file named by ` + "`--config`" + `. Flags override the environment, which overrides the file.
Unknown keys are errors; an unknown ` + "`SLUICE_*`" + ` variable is logged as a warning.
` + "`sluice config sample`" + ` prints a file to start from.
Rooms and cameras are not settings: create them [by command](../administration.md#managing-rooms) or API.
` + formats + `
## Reloading

A node reloads on SIGHUP, and within 2 s of a change to its configuration file or to a file that a *live* setting names,
also behind a symbolic link or bind mount. Live settings take effect then; for the others the log asks for a restart.
After any error the old settings stay, but valid files reload; the log, the *Nodes* tab of /admin, the doctor and the alert SluiceReloadFailed report it.
A reload never removes the last source of authentication, the issuer check
or the audience check: that needs a restart.

## File limits

| file | limit |
|---|---|
| configuration | 1 MiB; 10,000 levels of nesting |
| JWT key, cluster join token, token file of a command | 64 KiB |
| certificates and their keys, static tokens, webhook secrets, ICE servers | 8 MiB |

A node warns if every user of the machine can write one of its files.

## Settings

`)
	var links []string
	for _, group := range optionGroups() {
		links = append(links, fmt.Sprintf("[%s](#%s)", group[0].group, strings.ToLower(group[0].group)))
	}
	b.WriteString("`sluice help settings` prints the same list. Topics: " + strings.Join(links, ", ") + ".\n")
	for _, group := range optionGroups() {
		fmt.Fprintf(&b, "\n### %s\n\n| flag and key | environment | default | changes | meaning |\n|---|---|---|---|---|\n", group[0].group)
		for _, o := range group {
			b.WriteString(o.tableRow())
		}
	}
	return b.String()
}

// tableRow returns the setting's row in docs/reference/configuration.md.
func (o option) tableRow() string {
	def, changes, key := "none", "restart", ""
	if o.def != "" {
		def = "`" + o.def + "`"
	}
	if o.reload {
		changes = "live"
	}
	if !o.inFile {
		key = " (no key)"
	}
	return fmt.Sprintf("| `--%s`%s | `%s` | %s | %s | %s |\n", o.name, key, o.env(), def, changes, o.help)
}

func quoteYAML(text string) string {
	if text == "" {
		return `""`
	}
	out, err := yaml.Marshal(text)
	if err != nil { // marshaling a string cannot fail
		return `""`
	}
	return strings.TrimSpace(string(out))
}

func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case len(line)+1+len(word) > width:
			lines, line = append(lines, line), word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}
