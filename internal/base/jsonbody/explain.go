package jsonbody

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// maxExplained limits the members of an object that are checked one by one, which is slow. No
// request has as many fields.
const maxExplained = 128

// explain finds the first value in a well-formed object that does not fit v.
// The errors of encoding/json name Go types, and often not the field.
func explain(body []byte, v any, strict bool) error {
	return cmp.Or(checkMembers("", reflect.TypeOf(v).Elem(), body, strict), errorf("The object has a field that is unknown or of the wrong type."))
}

// fits reports whether a value can be decoded into a type.
func fits(t reflect.Type, value []byte, strict bool) bool {
	dec := json.NewDecoder(bytes.NewReader(value))
	if strict {
		dec.DisallowUnknownFields()
	}
	return dec.Decode(reflect.New(t).Interface()) == nil
}

// checkMembers explains the first member of an object that does not fit a struct. prefix
// is the object's path with a final dot, or empty.
func checkMembers(prefix string, t reflect.Type, object []byte, strict bool) error {
	names, fields := fieldsOf(t)
	dec := json.NewDecoder(bytes.NewReader(object))
	_, err := dec.Token()
	for checked := 0; err == nil && dec.More() && checked < maxExplained; checked++ {
		key, _ := dec.Token() // a failure repeats in Decode
		var value json.RawMessage
		if err = dec.Decode(&value); err != nil {
			break
		}
		name, _ := key.(string)
		if i := slices.IndexFunc(names, func(known string) bool { return strings.EqualFold(known, name) }); i >= 0 {
			err = checkValue(prefix+names[i], fields[i].Type, fields[i].Tag.Get("want"), value, strict)
		} else if !fits(t, []byte(`{"":null}`), strict) { // the type refuses unknown fields
			err = unknownField(prefix, name, names)
		}
		if err != nil {
			return err
		}
	}
	return nil //nolint:nilerr // Decode reports a syntax error
}

// fieldsOf returns a struct's JSON fields and their names, including embedded ones.
func fieldsOf(t reflect.Type) (names []string, fields []reflect.StructField) {
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names, fields = append(names, name), append(fields, f)
		}
	}
	return names, fields
}

// fieldName matches words in snake, kebab or camel case.
var fieldName = regexp.MustCompile(`^[A-Za-z][a-z_-]*([A-Z][a-z_-]+)*$`)

// unknownField quotes only what looks like a field name. Other text may be a
// misplaced secret, and errors are logged.
func unknownField(prefix, name string, known []string) error {
	const maxQuoted = 32 // bytes
	switch suggestion := text.Suggest(name, known); {
	case suggestion != "":
		return errorf("Unknown field `%s%s`. Did you mean `%s`?", prefix, name, suggestion)
	case len(name) <= maxQuoted && fieldName.MatchString(name):
		return errorf("Unknown field `%s%s`.", prefix, name)
	case prefix != "":
		return errorf("There is an unknown field in `%s`.", strings.TrimSuffix(prefix, "."))
	default:
		return errorf("There is an unknown field.")
	}
}

// checkValue returns nil if a value fits a type, and otherwise names the innermost part that
// does not. want describes the type, or is empty.
func checkValue(path string, t reflect.Type, want string, value []byte, strict bool) error {
	if fits(t, value, strict) {
		return nil
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if f, ok := reflect.TypeAssert[interface{ valueType() reflect.Type }](reflect.Zero(t)); ok {
		return checkValue(path, f.valueType(), want, value, false) // a Field uses its own decoder
	}
	var inner error
	var items []json.RawMessage
	switch {
	case isObject(t) && beginsWith(value, '{'):
		inner = checkMembers(path+".", t, value, strict)
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.String && json.Unmarshal(value, &items) == nil:
		for i := 0; i < len(items) && inner == nil; i++ {
			inner = checkValue(fmt.Sprintf("%s[%d]", path, i), t.Elem(), "", items[i], strict)
		}
	}
	isNumber := strings.ContainsRune("-0123456789", rune(value[0]))
	return cmp.Or(inner, errorf("The field `%s` must be %s.", path, cmp.Or(want, describe(t, isNumber))))
}

func isTime(t reflect.Type) bool   { return t.ConvertibleTo(reflect.TypeFor[time.Time]()) }
func isObject(t reflect.Type) bool { return t.Kind() == reflect.Struct && !isTime(t) }

// describe names the JSON values of a Go type, optionally with the range of a number.
func describe(t reflect.Type, withRange bool) string {
	switch zero := reflect.Zero(t); {
	case isTime(t):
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
	case t.Kind() == reflect.Map && t.Elem().Kind() == reflect.String:
		return "an object of strings"
	default:
		return "an object"
	}
}
