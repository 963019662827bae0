// Package httpx has the HTTP helpers that the API and the calls between nodes
// share: JSON bodies, paging, client addresses and streaming responses.
package httpx

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

const maxBody = 64 << 10 // bytes

// ReadBody reads a request body of up to 64 KiB.
func ReadBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, problem.New("too-large")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", problem.New("too-slow"), err)
	}
	return body, nil
}

// Prefetch returns a shallow copy of r whose body is in memory. Of a body that ReadBody
// would refuse, only the beginning is.
func Prefetch(r *http.Request) (*http.Request, error) {
	head, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", problem.New("too-slow"), err)
	}
	if len(head) <= maxBody {
		return WithBody(r, head), nil
	}
	r = new(*r)
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(head), r.Body))
	return r, nil
}

// DecodeJSON decodes the body of r, which the caller has read, into v. It refuses
// unknown fields and treats an empty body as an empty object.
func DecodeJSON(w http.ResponseWriter, r *http.Request, body []byte, v any) error {
	if len(body) == 0 {
		return nil
	}
	if !isJSON(r.Header.Get("Content-Type"), body) {
		switch r.Method {
		case http.MethodPatch:
			w.Header().Set("Accept-Patch", "application/json, application/merge-patch+json")
		case http.MethodPut: // RFC 9110 section 15.5.16
			w.Header().Set("Accept", "application/json")
		default:
			w.Header().Set("Accept-Post", "application/json")
		}
		const remedy = "Send a JSON object as application/json."
		if first, _ := utf8.DecodeRune(bytes.TrimLeft(body, " \t\r\n\ufeff")); first != '{' && first != utf8.RuneError {
			return problem.Newf("media-type", "The body begins with %q instead of '{'. %s", first, remedy)
		}
		return problem.Newf("media-type", remedy)
	}
	return jsonbody.Decode(body, v)
}

// isJSON reports whether a body is declared as JSON, or looks like JSON under a
// client's default media type. Browsers send those across origins without a
// preflight; the API's origin check, not the media type, keeps such requests out.
func isJSON(contentType string, body []byte) bool {
	switch mediaType, _, _ := mime.ParseMediaType(contentType); { // parameters do not matter
	case mediaType == "application/json", mediaType == "application/merge-patch+json":
		return true
	case mediaType == jsonbody.FormType, mediaType == "text/plain", contentType == "":
		return jsonbody.LooksLikeJSON(body)
	default:
		return false
	}
}

// WriteJSON responds with v. It returns an error, and writes nothing, only if v
// cannot be encoded or ChargeBody fails.
func WriteJSON(w http.ResponseWriter, status int, v any) error {
	return WriteCacheableJSON(w, status, NoStore, v)
}

// WriteCacheableJSON is WriteJSON with the given Cache-Control.
func WriteCacheableJSON(w http.ResponseWriter, status int, cacheControl string, v any) error {
	body, err := jsonbody.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	if err := ChargeBody(w, len(body)); err != nil {
		return err
	}
	writeParts(w, status, cacheControl, body)
	return nil
}

// writeParts responds with the parts of a JSON body.
func writeParts(w http.ResponseWriter, status int, cacheControl string, parts ...[]byte) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", cacheControl)
	w.Header().Set("Content-Length", strconv.Itoa(size))
	w.WriteHeader(status)
	for _, part := range parts {
		_, _ = w.Write(part) // fails only if the client has disconnected
	}
}

// Time is a time in the API's JSON format: RFC 3339 in UTC, with milliseconds.
type Time time.Time

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) {
	return []byte(time.Time(t).UTC().Format(`"2006-01-02T15:04:05.000Z"`)), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Time) UnmarshalJSON(text []byte) error { return (*time.Time)(t).UnmarshalJSON(text) }

// TimeOrNil returns nil, which encodes as null, for the zero time.
func TimeOrNil(t time.Time) *Time {
	if t.IsZero() {
		return nil
	}
	return new(Time(t))
}

// StringOrNil returns nil, which encodes as null, for the empty string.
func StringOrNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
