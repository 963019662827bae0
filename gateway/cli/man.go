package cli

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/version"
)

// manPage returns sluice(1) in the man(7) format. It has no date, so that a version
// always yields the same page.
func manPage(root *kong.Node) string {
	var m roff
	m.WriteString(`.TH SLUICE 1 "" "sluice ` + roffEscaper.Replace(version.String()) + `" "User Commands"` + "\n.nh\n.ad l\n")
	m.WriteString(".SH NAME\nsluice \\- WebRTC media gateway: WHIP in, WHEP out\n")
	m.WriteString(".SH SYNOPSIS\n.B sluice\n[serve] [flags]\n.br\n.B sluice\n.I COMMAND\n[flags]\n")
	m.text(".SH DESCRIPTION", "Sluice receives live audio and video over WHIP and sends it to viewers over WHEP. Without a command, it runs a node.")
	m.text(".PP", "Every command accepts -h or --help, which prints its help, and --version, which prints the version.")
	m.examples(root)
	m.WriteString(".SH COMMANDS\n")
	for _, child := range root.Children {
		m.command(child)
	}
	m.text(".SH SETTINGS", settingsIntro)
	for _, t := range topics(root) {
		m.text(".SS", t.title)
		m.flags(t.flags)
	}
	m.WriteString(".SH SIGNALS\n")
	m.item(helpRow{"SIGHUP", "A node reloads its configuration and the files that it names."})
	m.item(helpRow{"SIGINT, SIGTERM", "A node shuts down gracefully, and other commands stop. A second signal ends the process immediately."})
	m.text(".SH SEE ALSO", "The manual is in the docs directory of the source code. A running node describes its API at /openapi.yaml.")
	return m.String()
}

// roffEscaper keeps characters literal that roff would interpret or replace with
// typographic ones. It also allows a line break inside a list.
var roffEscaper = strings.NewReplacer(", ", ", ", ",", `,\:`,
	`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`)

// roff builds a man page.
type roff struct{ strings.Builder }

// text writes a line of macros, followed by literal text.
func (m *roff) text(macros, text string) {
	m.WriteString(macros + "\n")
	for line := range strings.SplitSeq(roffEscaper.Replace(text), "\n") {
		if strings.HasPrefix(line, ".") {
			m.WriteString(`\&`)
		}
		m.WriteString(line + "\n")
	}
}

func (m *roff) item(row helpRow) {
	m.text(".TP\n\\fB"+roffEscaper.Replace(row.term)+`\fR`, row.text)
}

func (m *roff) flags(flags []*kong.Flag) {
	for _, flag := range flags {
		m.item(flagRow(flag, flag.Help))
	}
}

func (m *roff) examples(node *kong.Node) {
	if list := examples[commandPath(node)]; len(list) > 0 {
		m.text(".PP\nExamples:\n.PP\n.RS 2\n.nf", strings.Join(list, "\n"))
		m.WriteString(".fi\n.RE\n")
	}
}

// command writes the sections of a command and its subcommands.
func (m *roff) command(node *kong.Node) {
	m.text(`.SS "`+roffEscaper.Replace(usageLine(node))+`"`, node.Help)
	if len(node.Aliases) > 0 {
		m.text(".PP", "Alias: "+strings.Join(node.Aliases, ", ")+".")
	}
	if slices.ContainsFunc(node.Flags, isSetting) {
		m.text(".PP", "It accepts the flags under SETTINGS.")
	}
	for _, arg := range node.Positional {
		m.item(helpRow{placeholder(arg), arg.Help})
	}
	m.flags(slices.DeleteFunc(slices.Clone(node.Flags), isSetting))
	if statuses := node.Tag.Get("exit"); statuses != "" {
		m.text(".PP", "Exit status: "+statuses+".")
	}
	m.examples(node)
	for _, child := range node.Children {
		m.command(child)
	}
}
