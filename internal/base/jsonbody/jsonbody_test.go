package jsonbody_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

type inner struct {
	Text string `json:"text"`
}

type patch struct {
	Height jsonbody.Field[int]       `json:"height"`
	Since  jsonbody.Field[time.Time] `json:"since"`
	Deep   jsonbody.Field[*inner]    `json:"deep"`
}

type request struct {
	inner
	Limit  int                   `json:"max_viewers"`
	Layer  *uint8                `json:"layer"`
	Mode   string                `json:"mode"`
	Names  []string              `json:"names"`
	Until  *time.Time            `json:"until"`
	Nested inner                 `json:"nested"`
	Delay  float64               `json:"delay_ms"`
	Items  []inner               `json:"items"`
	Labels map[string]string     `json:"labels"`
	Patch  jsonbody.Field[patch] `json:"patch"`
	Hidden string                `json:"-"`
}

var details = map[string]string{
	`{"text":"\ud83d\uDE00 \\ud83d \ufffd ` + "\ufffd" + `"}`: "",
	"\ufeff" + `{"TEXT":"a"}`:                                 "",
	"\ufeff{\"text\":\"\xfc\"}":                               "The body has invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset 9. Send it as UTF-8.",
	"\xff\xfe{\x00\x00\xd8":                                   "The body is binary, damaged or in an unsupported encoding. Send it as UTF-8.",
	`{"text":"\\\ud83d\ud83d\ude00"}`:                         "The body has invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset 11. Send it as UTF-8.",
	`{"text":"\ud83d\ude00\ude00"}`:                           "The body has invalid UTF-8 or an unpaired UTF-16 surrogate at byte offset 21. Send it as UTF-8.",
	`[]`:                                                      "The body is not a JSON object.",
	`{"text"`:                                                 "The JSON ends too early.",
	`{text}`:                                                  "Not JSON at byte 3.",
	`{}}`:                                                     "Not JSON at byte 3.",
	`{"text":"a","maxViewers":1}`:                             "Unknown field `maxViewers`. Did you mean `max_viewers`?",
	`{"emptyTimeout":1}`:                                      "Unknown field `emptyTimeout`.",
	`{"Hidden":"a"}`:                                          "Unknown field `Hidden`.",
	`{"Xk2v9fQm7T":1}`:                                        "There is an unknown field.",
	`{"text":1,"text":"a"}`:                                   "The field `text` must be a string.",
	`{"max_viewers":"1"}`:                                     "The field `max_viewers` must be an integer.",
	`{"max_viewers":1.0}`:                                     "The field `max_viewers` must be an integer of at most 64 bits, without a fraction or exponent.",
	`{"layer":256}`:                                           "The field `layer` must be an integer from 0 to 255.",
	`{"mode":true}`:                                           "The field `mode` must be a string.",
	`{"names":"a"}`:                                           "The field `names` must be an array of strings.",
	`{"names":[["a"]]}`:                                       "The field `names[0]` must be a string.",
	`{"until":1900000000}`:                                    "The field `until` must be an RFC 3339 time such as 2030-01-31T12:00:00Z.",
	`{"nested":true}`:                                         "The field `nested` must be an object.",
	`{"nested":{"text":1}}`:                                   "The field `nested.text` must be a string.",
	`{"nested":{"other":1}}`:                                  "Unknown field `nested.other`.",
	`{"nested":{"txet":1}}`:                                   "Unknown field `nested.txet`. Did you mean `text`?",
	`{"nested":{"Xk2v9fQm7T":1}}`:                             "There is an unknown field in `nested`.",
	`{"delay_ms":"900"}`:                                      "The field `delay_ms` must be a number.",
	`{"delay_ms":1e999}`:                                      "The field `delay_ms` must be a number within the range of 64-bit floating point.",
	`{"items":{}}`:                                            "The field `items` must be an array.",
	`{"items":[{}, 1]}`:                                       "The field `items[1]` must be an object.",
	`{"items":[{},{"text":1}]}`:                               "The field `items[1].text` must be a string.",
	`{"labels":{"a":1}}`:                                      "The field `labels.a` must be a string.",
	`{"labels":{"Xk2v9fQm7T":1}}`:                             "Each value in `labels` must be a string.",
	`{"patch":{"heigth":1}}`:                                  "Unknown field `patch.heigth`. Did you mean `height`?",
	`{"patch":[]}`:                                            "The field `patch` must be an object.",
	`{"patch":{"height":"1"}}`:                                "The field `patch.height` must be an integer.",
	`{"patch":{"height": 360.0}}`:                             "The field `patch.height` must be an integer of at most 64 bits, without a fraction or exponent.",
	`{"patch":{"since":"today"}}`:                             "The field `patch.since` must be an RFC 3339 time such as 2030-01-31T12:00:00Z.",
	`{"patch":{"deep":{"text":1}}}`:                           "The field `patch.deep.text` must be a string.",
}

func detailOf(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	e, ok := errors.AsType[*jsonbody.Error](err)
	if !ok {
		t.Fatalf("got %v, want an *Error", err)
	}
	return e.Detail
}

func TestDecode(t *testing.T) {
	for body, want := range details {
		if got := detailOf(t, jsonbody.Decode([]byte(body), new(request))); got != want {
			t.Errorf("%q: got %q, want %q", body, got, want)
		}
	}
}

func TestDecodeKnown(t *testing.T) {
	for body, want := range map[string]string{`{"other":1}`: "", `{"other":1,"text":1}`: "The field `text` must be a string."} {
		if got := detailOf(t, jsonbody.DecodeKnown([]byte(body), new(request))); got != want {
			t.Errorf("%q: got %q, want %q", body, got, want)
		}
	}
}

// FuzzDecode checks that an accepted body means what encoding/json reads, with no character replaced.
func FuzzDecode(f *testing.F) {
	for body := range details {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var got, want request
		if detailOf(t, jsonbody.Decode(body, &got)) != "" {
			return
		}
		normal, err := jsonbody.Normalize(body)
		if err != nil || json.Unmarshal(normal, &want) != nil || !reflect.DeepEqual(got, want) || !jsonbody.LooksLikeJSON(body) {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		sent := strings.ToLower(string(normal))
		if strings.Contains(got.Text, "\ufffd") && !strings.Contains(sent, "\ufffd") && !strings.Contains(sent, `\ufffd`) {
			t.Errorf("a character was replaced in %q", got.Text)
		}
	})
}
