package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// helpCmd holds the arguments of `sluice help`.
type helpCmd struct {
	Command []string `arg:"" optional:"" help:"A command, such as cluster drain. The word settings lists all settings of serve, or those of the topic or flag that follows it."`
	Man     bool     `env:"-" help:"Print the man page, in roff format."`
}

const (
	helpWidth     = 80
	settingsTopic = "settings"
	settingsIntro = "Every setting is a flag of serve, an environment variable, and a key of the YAML file named by --config. " +
		"Flags override the environment, which overrides the file. A live setting changes without a restart. " +
		"A switch is turned off with --no-NAME or --NAME=false."
)

// subjects are further topics, whose settings belong to several groups.
var subjects = map[string][]string{
	"ice":    iceSettings,
	"webrtc": append([]string{"adapt", "redundancy", "simulcast", "patch-lenient", "relative-location", "whep-counter-offer", "whep-legacy-server-offer"}, iceSettings...),
}

var iceSettings = []string{"media", "advertise", "interfaces", "turn", "turn-tls", "turn-relay-ports", "ice-servers-file", "consent-timeout"}

func (h helpCmd) run(stdout io.Writer) error {
	root, err := commandTree()
	if err != nil {
		return err
	}
	var page string
	switch {
	case h.Man:
		page = manPage(root)
	case len(h.Command) > 0 && h.Command[0] == settingsTopic:
		page, err = settingsHelp(root, h.Command[1:])
	default:
		var node *kong.Node
		if node, err = findPath(root, h.Command); err == nil {
			page = commandHelp(node)
		}
	}
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	_, err = io.WriteString(stdout, page)
	return err
}

// printHelp is the [kong.HelpPrinter] of --help.
func printHelp(_ kong.HelpOptions, kctx *kong.Context) error {
	_, err := io.WriteString(kctx.Stdout, commandHelp(cmp.Or(kctx.Selected(), kctx.Model.Node)))
	return err
}

// commandHelp returns the help screen of a command, or of the program.
func commandHelp(node *kong.Node) string {
	var p helpPage
	p.WriteString("Usage: " + usageLine(node) + "\n")
	p.paragraph(node.Help)
	p.table("Commands", commandRows(node))
	var args, flags []helpRow
	for _, arg := range node.Positional {
		args = append(args, helpRow{placeholder(arg), arg.Help})
	}
	p.table("Arguments", args)
	for _, flag := range ownFlags(node) {
		flags = append(flags, flagRow(flag, flag.Help))
	}
	p.table("Flags", flags)
	isServe := node.Parent != nil && node.Parent.Parent == nil && node.Parent.DefaultCmd == node
	switch {
	case node.Parent == nil:
		p.table("Common flags of serve", commonRows(node, commonSettings[:settingsOnFirstScreen]))
	case isServe:
		p.table("Common flags", commonRows(node, commonSettings))
	}
	if list := examples[commandPath(node)]; len(list) > 0 {
		p.WriteString("\nExamples:\n  " + strings.ReplaceAll(strings.Join(list, "\n"), "\n", "\n  ") + "\n")
	}
	switch {
	case node.Parent == nil:
		p.WriteString("\nRun \"sluice help COMMAND\" for a command's flags, \"sluice help settings\" for\nall flags of serve, and \"sluice --version\" for the version. The manual is in\nthe docs directory of the source code.\n")
	case isServe:
		p.paragraph(`Run "sluice help settings" for all flags with their defaults and environment variables (--http is $SLUICE_HTTP), ` +
			`or add a topic: ` + strings.Join(topicNames(node.Parent), ", ") + ".")
		return p.String()
	case !node.Leaf():
		p.paragraph(`Run "` + commandPath(node) + ` COMMAND --help" for a command's flags.`)
	case slices.ContainsFunc(node.Flags, isSetting):
		p.paragraph(`It also accepts every flag of serve, such as --config: see "sluice help settings".`)
	}
	if statuses := exitStatuses(node); statuses != "" {
		p.paragraph("Exit status: " + statuses + ".")
	}
	return p.String()
}

// settingsHelp lists the settings of serve that names select by topic or flag name, or all
// of them.
func settingsHelp(root *kong.Node, names []string) (string, error) {
	var p helpPage
	p.WriteString("Settings of sluice serve\n")
	if len(names) == 0 {
		p.paragraph(`To see fewer, add a flag's name or a topic: ` + strings.Join(topicNames(root), ", ") + ".")
	}
	p.paragraph(settingsIntro)
	unused := slices.Clone(names)
	for _, t := range topics(root) {
		heading := "\n" + t.title + ":\n"
		for _, flag := range t.flags {
			selects := func(name string) bool {
				return strings.EqualFold(name, t.title) || name == flag.Name || t.title == "DVR" && strings.EqualFold(name, "rewind") ||
					slices.Contains(subjects[strings.ToLower(name)], flag.Name)
			}
			if len(names) > 0 && !slices.ContainsFunc(names, selects) {
				continue
			}
			unused = slices.DeleteFunc(unused, selects)
			p.WriteString(heading + "  " + flagSyntax(flag) + "\n")
			p.wrap("      ", "      ", flag.Help)
			p.wrap("      ", "      ", "["+strings.Join(flagFacts(flag), "; ")+"]")
			heading = ""
		}
	}
	if len(unused) > 0 {
		return "", fmt.Errorf("%q is neither a setting nor one of the topics %s", unused[0], strings.Join(topicNames(root), ", "))
	}
	return p.String(), nil
}

func commandRows(node *kong.Node) []helpRow {
	var rows []helpRow
	for _, child := range node.Children {
		rows = append(rows, helpRow{strings.Join(append([]string{child.Name}, child.Aliases...), ", "), summary(child.Help)})
	}
	return rows
}

func flagRow(flag *kong.Flag, help string) helpRow {
	if facts := flagFacts(flag); len(facts) > 0 {
		help += " [" + strings.Join(facts, "; ") + "]"
	}
	return helpRow{flagSyntax(flag), help}
}

func commonRows(node *kong.Node, settings []helpRow) []helpRow {
	var rows []helpRow
	for _, s := range settings {
		flag := findFlag(node, s.term)
		if flag.Default != "" && !flag.IsBool() {
			s.text += " [default: " + flag.Default + "]"
		}
		rows = append(rows, helpRow{flagSyntax(flag), s.text})
	}
	return rows
}

// helpRow is a command, argument or flag with its description.
type helpRow struct{ term, text string }

// helpPage lays out text in helpWidth columns.
type helpPage struct{ strings.Builder }

func (p *helpPage) paragraph(text string) {
	p.WriteString("\n")
	p.wrap("", "", text)
}

// table writes rows in two columns. A very long term gets a line of its own.
func (p *helpPage) table(title string, rows []helpRow) {
	const maxTerm = 26
	if len(rows) == 0 {
		return
	}
	width := 0
	for _, row := range rows {
		width = max(width, min(len(row.term), maxTerm))
	}
	p.WriteString("\n" + title + ":\n")
	for _, row := range rows {
		if len(row.term) > width {
			p.WriteString("  " + row.term + "\n")
			row.term = ""
		}
		p.wrap(fmt.Sprintf("  %-*s  ", width, row.term), strings.Repeat(" ", width+4), row.text)
	}
}

// wrap writes text with first before its first line and indent before the others.
func (p *helpPage) wrap(first, indent, text string) {
	line, separator := first, ""
	for word := range strings.FieldsSeq(text) {
		if separator != "" && len(line)+1+len(word) > helpWidth {
			p.WriteString(line + "\n")
			line, separator = indent, ""
		}
		line, separator = line+separator+word, " "
	}
	p.WriteString(line + "\n")
}
