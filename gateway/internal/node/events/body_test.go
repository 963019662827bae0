package events_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

func TestBodyIsReadableByCommonParsers(t *testing.T) {
	t.Parallel()
	nested := func(left, right string, depth int) string {
		return strings.Repeat(left, depth) + "1" + strings.Repeat(right, depth)
	}
	for name, c := range map[string]struct{ body, stored, refusal string }{
		"at the limit":      {body: nested("[", "]", 64)},
		"wide":              {body: "[" + strings.Repeat("[],", 100) + "{}]"},
		"brackets in text":  {body: `"\"` + strings.Repeat("[", 100) + `"`},
		"large integer":     {body: "18446744073709551615"},
		"surrogate pair":    {body: `"\ud83d\uDE00 \\ud83d"`},
		"lone surrogates":   {body: `"\uD83D\ud83d\ude00\ude00"`, stored: `"\ufffd\ud83d\ude00\ufffd"`},
		"deep arrays":       {body: nested("[", "]", 65), refusal: "64 levels"},
		"deep objects":      {body: nested(`{"a":`, "}", 65), refusal: "64 levels"},
		"very deep":         {body: nested("[", "]", 8000), refusal: "64 levels"},
		"very long integer": {body: strings.Repeat("9", 5000), refusal: "number"},
	} {
		t.Run(name, func(t *testing.T) {
			e, err := events.NewHub(events.Config{}).Send("demo", events.Draft{Kind: "data", Body: []byte(c.body)})
			if c.refusal != "" {
				if refused, ok := errors.AsType[*events.DraftError](err); !ok || !strings.Contains(refused.Detail, c.refusal) {
					t.Errorf("got %v, want a refusal that mentions %q", err, c.refusal)
				}
				return
			}
			if c.stored == "" {
				c.stored = c.body
			}
			if err != nil || !strings.Contains(string(e.Data), `"body":`+c.stored) {
				t.Errorf("got %s, %v, want the body %s", e.Data, err, c.stored)
			}
		})
	}
}
