package cli

import (
	"embed"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

//go:embed completion
var completionScripts embed.FS

// completionCmd holds the argument of `sluice completion`.
type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell to complete commands, flags and their values in."`
}

func (c completionCmd) run(stdout io.Writer) error {
	script, err := completionScripts.ReadFile("completion/sluice." + c.Shell)
	if err == nil {
		_, err = stdout.Write(script)
	}
	return err
}

// completeCommand is the hidden command that the completion scripts call, with the words
// up to the cursor. The first line of its output is "files", "directories" or "words".
// After "words", each line is a candidate, optionally with a tab and a description.
const completeCommand = "__complete"

func writeCompletions(stdout io.Writer, words []string) error {
	root, err := commandTree()
	if err != nil {
		return err
	}
	if len(words) == 0 {
		words = []string{""}
	}
	lines := complete(root, words[:len(words)-1], words[len(words)-1])
	_, err = io.WriteString(stdout, strings.Join(lines, "\n")+"\n")
	return err
}

// complete returns the output of completeCommand for the word current.
func complete(root *kong.Node, before []string, current string) []string {
	node, flagsEnded := root, false
	var args []string
	var pending *kong.Flag // the flag whose value comes next
	for _, word := range before {
		switch child := findCommand(node, word); {
		case pending != nil:
			pending = nil
		case word == "--":
			flagsEnded = true
		case strings.HasPrefix(word, "-") && !flagsEnded:
			if node.DefaultCmd != nil {
				node = node.DefaultCmd
			}
			if flag := findFlag(node, word); flag != nil && !flag.IsBool() {
				pending = flag
			}
		case child != nil:
			node = child
		default:
			args = append(args, word)
		}
	}
	name, _, hasValue := strings.Cut(current, "=")
	switch flag := findFlag(node, name); {
	case pending != nil:
		return completeValue(pending.Value, "", current)
	case hasValue && flag != nil:
		return completeValue(flag.Value, name+"=", current)
	case strings.HasPrefix(current, "-") && !flagsEnded:
		return matching(flagCandidates(node, current), current)
	case node.Name == "help":
		return matching(helpCandidates(root, args), current)
	case len(args) < len(node.Positional):
		return completeValue(node.Positional[len(args)], "", current)
	case len(args) == 0 && !node.Leaf():
		return matching(commandCandidates(node), current)
	default:
		return matching(flagCandidates(node, current), current)
	}
}

// matching returns the output for the candidates that begin with current.
func matching(candidates []string, current string) []string {
	return append([]string{"words"}, slices.DeleteFunc(candidates, func(c string) bool { return !strings.HasPrefix(c, current) })...)
}

// completeValue completes a flag's value or an argument, which follows prefix in current.
func completeValue(v *kong.Value, prefix, current string) []string {
	switch placeholder(v) {
	case "FILE":
		return []string{"files"}
	case "DIR":
		return []string{"directories"}
	}
	if i := strings.LastIndexByte(current, ','); i >= 0 && v.IsSlice() {
		prefix = current[:i+1]
	}
	values := keywords(v)
	if v.IsBool() {
		values = []string{"true", "false"}
	}
	for i := range values {
		values[i] = prefix + values[i]
	}
	return matching(values, current)
}

func commandCandidates(node *kong.Node) []string {
	var list []string
	for _, child := range node.Children {
		list = append(list, child.Name+"\t"+summary(child.Help))
	}
	return list
}

// flagCandidates lists the flags of a command. To keep the list short, it has a negated
// flag only if the flag is on by default or current asks for negations.
func flagCandidates(node *kong.Node, current string) []string {
	var list []string
	for _, flag := range acceptedFlags(node) {
		list = append(list, "--"+flag.Name+"\t"+summary(flag.Help))
		if flag.Tag.Negatable != "" && (flag.Default == "true" || strings.HasPrefix(current, "--no-")) {
			list = append(list, "--no-"+flag.Name+"\tTurn off --"+flag.Name)
		}
	}
	return list
}

// helpCandidates lists what may follow `sluice help` and args.
func helpCandidates(root *kong.Node, args []string) []string {
	if len(args) == 0 {
		return append(commandCandidates(root), settingsTopic+"\tAll settings of serve")
	}
	if len(args) == 1 && args[0] == settingsTopic {
		return topicNames(root)
	}
	node, err := findPath(root, args)
	if err != nil {
		return nil
	}
	return commandCandidates(node)
}
