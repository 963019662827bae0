package jsonbody

import (
	"bytes"
	"encoding/json"
)

// Marshal is like json.Marshal but does not escape characters for HTML, which would let a
// client's text take six times the size for which it was accepted.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
