package cli

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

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
