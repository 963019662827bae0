package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// listenFlags are the names that other servers give to --http.
var listenFlags = []string{"--port", "-p", "--listen", "--addr", "--address", "--bind", "--host"}

// explainUsage returns the message for an invalid command line, with suggestions and
// the help to read. Kong's errors have no types, so they are recognized by their text.
func explainUsage(err *kong.ParseError) string {
	message, root := err.Error(), err.Context.Model.Node
	node := cmp.Or(err.Context.Selected(), root)
	word, _, _ := strings.Cut(message, ", did you mean")
	word, unexpected := strings.CutPrefix(word, "unexpected argument ")
	flag, unknown := strings.CutPrefix(word, "unknown flag ")
	// Without a command, kong takes a misspelled one for an argument of serve.
	if unexpected && node == root.DefaultCmd && slices.Index(err.Context.Args, word) == 0 {
		node = root
	}
	if unknown && node == root {
		node = root.DefaultCmd
	}
	switch {
	case unexpected && !node.Leaf():
		message = "unexpected argument " + word + cmp.Or(suggestCommand(node, word), ": no such command")
	case unknown && node == root.DefaultCmd && slices.Contains(listenFlags, flag):
		message = "unknown flag " + flag + "; the listen address is --http HOST:PORT"
	case strings.HasPrefix(message, "expected one of"):
		var p helpPage
		p.table("Commands", commandRows(node))
		message = "missing command\n" + p.String()
	case strings.HasPrefix(message, `expected "<`):
		message = "missing argument\nUsage: " + usageLine(node)
	case strings.HasSuffix(message, "(<EOL>)"):
		flag, _, _ = strings.Cut(message, ":")
		message = flag + " needs a value"
	case strings.HasPrefix(message, "missing flags"):
		message = "missing flags: " + strings.Join(missingFlags(node), ", ")
	}
	return message + "\n" + usageHint(commandPath(node))
}

func missingFlags(node *kong.Node) []string {
	var missing []string
	for _, flag := range node.Flags {
		if flag.Required && !flag.Set {
			missing = append(missing, flagSyntax(flag))
		}
	}
	return missing
}

func usageHint(command string) string { return `Run "` + command + ` --help" for usage.` }
