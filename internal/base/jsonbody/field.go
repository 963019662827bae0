package jsonbody

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// Field is a member of a JSON merge patch (RFC 7396 section 2): absent, null or a value.
type Field[T any] struct {
	Set   bool // the member is present
	Null  bool
	Value T // zero if the member is absent or null
}

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (f *Field[T]) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	*f = Field[T]{Set: true, Null: dec.PeekKind() == jsontext.KindNull}
	if f.Null {
		return dec.SkipValue()
	}
	return json.UnmarshalDecode(dec, &f.Value)
}

// Apply stores the value in dst if the member is present. Null stores the zero value.
func (f Field[T]) Apply(dst *T) {
	if f.Set {
		*dst = f.Value
	}
}
