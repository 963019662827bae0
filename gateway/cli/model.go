package cli

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// commandTree returns the model of the command line, whose root is the program.
func commandTree() (*kong.Node, error) {
	parser, err := newParser(&Commands{})
	if err != nil {
		return nil, err
	}
	return parser.Model.Node, nil
}

// commandPath returns the words that run a command, such as "sluice cluster drain".
func commandPath(node *kong.Node) string {
	if node.Parent == nil {
		return node.Name
	}
	return commandPath(node.Parent) + " " + node.Name
}

// findCommand returns the subcommand with the given name or alias, or nil.
func findCommand(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Name == name || slices.Contains(child.Aliases, name) {
			return child
		}
	}
	return nil
}

// findPath returns the command that words name, starting at node.
func findPath(node *kong.Node, words []string) (*kong.Node, error) {
	for _, word := range words {
		child := findCommand(node, word)
		if child == nil {
			return nil, fmt.Errorf("%s has no command %q%s", commandPath(node), word, suggestCommand(node, word))
		}
		node = child
	}
	return node, nil
}

// suggestCommand returns a suggestion to append to the error for an unknown subcommand,
// or "".
func suggestCommand(node *kong.Node, word string) string {
	var names []string
	for _, child := range node.Children {
		names = append(append(names, child.Name), child.Aliases...)
	}
	if closest := text.Suggest(word, names); closest != "" {
		return fmt.Sprintf("; did you mean %q?", commandPath(node)+" "+closest)
	}
	// The word may be a command of the next level, as in `sluice drain`.
	var nested []string
	for _, child := range node.Children {
		if found := findCommand(child, word); found != nil {
			nested = append(nested, fmt.Sprintf("%q", commandPath(found)))
		}
	}
	if len(nested) > 0 {
		return "; did you mean " + strings.Join(nested, " or ") + "?"
	}
	return ""
}

// acceptedFlags returns every flag that may follow a command, including the inherited
// ones and those of its default command.
func acceptedFlags(node *kong.Node) []*kong.Flag {
	return slices.Concat(cmp.Or(node.DefaultCmd, node).AllFlags(true)...)
}

// findFlag returns the flag of a command that is spelled as word, or nil.
func findFlag(node *kong.Node, word string) *kong.Flag {
	for _, flag := range acceptedFlags(node) {
		if word == "--"+flag.Name || flag.Short != 0 && word == "-"+string(flag.Short) {
			return flag
		}
	}
	return nil
}

// isSetting reports whether a flag is a field of gateway.Config. Only those have a group.
func isSetting(flag *kong.Flag) bool { return flag.Group != nil }

// ownFlags returns the flags that a command's help lists: its own and then those of its
// parent commands, without the settings of serve, --help and --version.
func ownFlags(node *kong.Node) []*kong.Flag {
	if node.Parent == nil {
		return nil
	}
	return append(slices.DeleteFunc(slices.Clone(node.Flags), isSetting), ownFlags(node.Parent)...)
}

// topic is a group of the settings of serve.
type topic struct {
	title string
	flags []*kong.Flag
}

// topics returns the settings of serve by group, in the order of gateway.Config.
func topics(root *kong.Node) []topic {
	var list []topic
	for _, flag := range root.DefaultCmd.Flags {
		i := slices.IndexFunc(list, func(t topic) bool { return t.title == flag.Group.Title })
		if i < 0 {
			i, list = len(list), append(list, topic{title: flag.Group.Title})
		}
		list[i].flags = append(list[i].flags, flag)
	}
	return list
}

// topicNames returns the words that select a topic in `sluice help settings`.
func topicNames(root *kong.Node) []string {
	var names []string
	for _, t := range topics(root) {
		names = append(names, strings.ToLower(t.title))
	}
	return append(names, slices.Sorted(maps.Keys(subjects))...)
}

// summary returns the first sentence of a help text, without its period.
func summary(help string) string {
	first, _, _ := strings.Cut(help, ". ")
	return strings.TrimSuffix(first, ".")
}

// keywords returns the words that a value accepts, or nil if it is not limited to a few.
func keywords(v *kong.Value) []string {
	if list := cmp.Or(v.Enum, v.Tag.Get("keywords")); list != "" {
		return strings.Split(list, ",")
	}
	return nil
}

// placeholder returns the text that stands for a value in help.
func placeholder(v *kong.Value) string {
	switch {
	case v.Enum != "" && !v.IsSlice():
		return strings.Join(keywords(v), "|")
	case v.Target.Type() == reflect.TypeFor[time.Duration]():
		return "DURATION"
	}
	return cmp.Or(v.Tag.PlaceHolder, strings.ToUpper(v.Name))
}

// flagSyntax returns a flag as help shows it, such as "-v, --verbose" or "--data DIR".
func flagSyntax(flag *kong.Flag) string {
	syntax := "--" + flag.Name
	if flag.Default == "true" || flag.Tag.Has("negatable") {
		syntax = "--[no-]" + flag.Name
	}
	if flag.Short != 0 {
		syntax = "-" + string(flag.Short) + ", " + syntax
	}
	if !flag.IsBool() {
		syntax += " " + placeholder(flag.Value)
	}
	return syntax
}

// flagFacts returns a flag's default, environment variable and similar facts.
func flagFacts(flag *kong.Flag) []string {
	var facts []string
	if flag.Required {
		facts = append(facts, "required")
	}
	if list := keywords(flag.Value); list != nil && flag.IsSlice() {
		facts = append(facts, "any of: "+strings.Join(list, ", "))
	}
	if flag.Default != "" {
		facts = append(facts, "default: "+flag.Default)
	}
	for _, env := range flag.Envs {
		facts = append(facts, "$"+env)
	}
	if flag.Tag.Get("reload") == "yes" {
		facts = append(facts, "live")
	}
	return facts
}

// usageLine returns the synopsis of a command.
func usageLine(node *kong.Node) string {
	words := []string{commandPath(node)}
	if !node.Leaf() {
		words = append(words, "COMMAND")
	}
	for _, arg := range node.Positional {
		word := placeholder(arg)
		if arg.IsSlice() {
			word += "..."
		}
		if !arg.Required {
			word = "[" + word + "]"
		}
		words = append(words, word)
	}
	for _, flag := range node.Flags {
		if flag.Required {
			words = append(words, flagSyntax(flag))
		}
	}
	if len(node.Flags) > 0 || len(ownFlags(node)) > 0 {
		words = append(words, "[flags]")
	}
	return strings.Join(words, " ")
}

// exitStatuses returns the exit tag of a command or of its closest parent, or "".
func exitStatuses(node *kong.Node) string {
	if node.Parent == nil {
		return ""
	}
	return cmp.Or(node.Tag.Get("exit"), exitStatuses(node.Parent))
}
