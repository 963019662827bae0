package cli

import (
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// parseQuickly is ParseWith, but builds the whole grammar only for help and error messages.
func parseQuickly(args []string, stdout io.Writer, options ...kong.Option) (Commands, string, error) {
	quick := append(slices.Clip(options), flagvalue.SeparateSwitchValues(), withoutOtherCommands(args))
	if cmd, name, err := parseOnce(args, io.Discard, quick); err == nil && name != "" {
		return cmd, name, nil
	}
	return ParseWith(args, stdout, options...)
}

// withoutOtherCommands returns an option that leaves out of the grammar all commands that the
// first words of args rule out. Building those would take most of the time of a short command.
func withoutOtherCommands(args []string) kong.Option {
	var ignored []string
	group := reflect.TypeFor[Commands]()
	for _, word := range args {
		selected, ok := group.FieldByNameFunc(func(name string) bool { return strings.ToLower(name) == word })
		if !ok || !isCommand(selected) || group.Name() == "" { // kong identifies a field by the name of its type
			break
		}
		for _, field := range reflect.VisibleFields(group) {
			if isCommand(field) && field.Name != selected.Name {
				ignored = append(ignored, "^"+group.Name()+`\.`+field.Name+"$")
			}
		}
		group = selected.Type
	}
	return kong.IgnoreFields(ignored...)
}

func isCommand(field reflect.StructField) bool {
	_, ok := field.Tag.Lookup("cmd")
	return ok && field.Type.Kind() == reflect.Struct
}
