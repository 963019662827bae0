package jsonbody

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// explain describes a value that does not fit. The library's own message names Go types, and quotes the input.
func explain(e *json.SemanticError) error {
	if errors.Is(e, json.ErrUnknownName) {
		return unknownField(e.JSONPointer, fieldsOf(e.GoType))
	}
	path, isWhole := pathOf(e.JSONPointer)
	want := describe(e.GoType, e.JSONKind == jsontext.KindNumber)
	if !isWhole {
		return errorf("Each value in `%s` must be %s.", path, want)
	}
	return errorf("The field `%s` must be %s.", path, want)
}

// fieldName matches words in snake, kebab or camel case, with at most one digit.
var fieldName = regexp.MustCompile(`^[A-Za-z][a-z_-]*(\d[a-z_-]*|([A-Z][a-z_-]+)*)$`)

// pathOf returns a path such as items[1].text, as far as it looks like the names of fields. Other
// text may be a misplaced secret, and errors are logged.
func pathOf(pointer jsontext.Pointer) (path string, isWhole bool) {
	const maxQuoted = 32 // bytes
	for token := range pointer.Tokens() {
		_, err := strconv.ParseUint(token, 10, 16)
		switch {
		case err == nil && path != "":
			path += "[" + token + "]"
		case len(token) <= maxQuoted && fieldName.MatchString(token):
			path = strings.TrimPrefix(path+"."+token, ".")
		default:
			return path, false
		}
	}
	return path, true
}

// fieldsOf returns the JSON names of a struct's fields, including embedded ones.
func fieldsOf(t reflect.Type) (names []string) {
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

func unknownField(pointer jsontext.Pointer, known []string) error {
	path, isWhole := pathOf(pointer)
	hint := ""
	if suggestion := text.Suggest(pointer.LastToken(), known); suggestion != "" {
		hint = " Did you mean `" + suggestion + "`?"
	}
	switch {
	case isWhole:
		return errorf("Unknown field `%s`.%s", path, hint)
	case path != "":
		return errorf("There is an unknown field in `%s`.%s", path, hint)
	default:
		return errorf("There is an unknown field.%s", hint)
	}
}

// describe names the JSON values of a Go type, optionally with the range of a number.
func describe(t reflect.Type, withRange bool) string {
	switch zero := reflect.Zero(t); {
	case t.ConvertibleTo(reflect.TypeFor[time.Time]()):
		return "an RFC 3339 time such as 2030-01-31T12:00:00Z"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.String:
		return "a string"
	case zero.CanUint() && withRange:
		return fmt.Sprintf("an integer from 0 to %d", ^uint64(0)>>(64-t.Bits()))
	case zero.CanInt() && withRange:
		return fmt.Sprintf("an integer of at most %d bits, without a fraction or exponent", t.Bits())
	case zero.CanInt() || zero.CanUint():
		return "an integer"
	case zero.CanFloat() && withRange:
		return fmt.Sprintf("a number within the range of %d-bit floating point", t.Bits())
	case zero.CanFloat():
		return "a number"
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		return "an array of strings"
	case t.Kind() == reflect.Slice:
		return "an array"
	default:
		return "an object"
	}
}
