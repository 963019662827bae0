package events

import (
	"encoding/json"
	"errors"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// normalizeJSON is jsonbody.Portable with errors of the type *DraftError.
func normalizeJSON(field string, body json.RawMessage) (json.RawMessage, error) {
	text, err := jsonbody.Portable(field, body)
	if invalid, ok := errors.AsType[*jsonbody.Error](err); ok {
		return nil, &DraftError{invalid.Detail}
	}
	return text, err
}
