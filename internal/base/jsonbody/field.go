package jsonbody

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// Field is a member of a JSON merge patch (RFC 7396 section 2): absent, null or a value.
type Field[T any] struct {
	Set   bool // the member is present
	Null  bool
	Value T // zero if the member is absent or null
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Field[T]) UnmarshalJSON(text []byte) error {
	*f = Field[T]{Set: true, Null: bytes.Equal(text, []byte("null"))}
	if f.Null {
		return nil
	}
	return json.Unmarshal(text, &f.Value)
}

func (Field[T]) valueType() reflect.Type { return reflect.TypeFor[T]() }

// Apply stores the value in dst if the member is present. Null stores the zero value.
func (f Field[T]) Apply(dst *T) {
	if f.Set {
		*dst = f.Value
	}
}
