// Package problem defines the problem types (RFC 9457) that the HTTP API returns,
// and an error that selects one. Package api maps the errors of other packages to
// these types.
package problem

import (
	"fmt"
	"slices"
	"strings"
)

// Type describes one kind of error to clients.
type Type struct {
	Name   string // the last element of the type URI, /problems/{name}
	Status int
	Title  string
	Remedy string // the detail of an error that has none of its own
	// RetryAfter is the mean of the Retry-After header in seconds, or 0 for no header.
	RetryAfter int
}

// Lookup returns the type with the given name. For an unknown name it returns the
// type "internal" and false.
func Lookup(name string) (t Type, known bool) {
	if i := slices.IndexFunc(types, func(t Type) bool { return t.Name == name }); i >= 0 {
		return types[i], true
	}
	return types[len(types)-1], false
}

// Types returns all problem types.
func Types() []Type { return slices.Clone(types) }

// Error is an error that is shown to the client.
type Error struct {
	Type   string // the name of a Type
	Detail string // "" selects the type's remedy
	Scope  string // the missing grant, for the WWW-Authenticate header of a 403
	// Publications lists what a viewer can play in place of a missing program.
	Publications []string
}

func (e *Error) Error() string { return strings.TrimSuffix(e.Type+": "+e.Detail, ": ") }

// New returns an error of the named type.
func New(name string) error { return &Error{Type: name} }

// Newf returns an error of the named type with a formatted detail.
func Newf(name, format string, args ...any) error {
	return &Error{Type: name, Detail: fmt.Sprintf(format, args...)}
}

// InvalidField returns an error for a request body with an unacceptable value.
func InvalidField(format string, args ...any) error { return Newf("field-invalid", format, args...) }
