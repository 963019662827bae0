package objectstore_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

func TestCheckWarnsOfVersioning(t *testing.T) {
	for version, want := range map[string]int{"": 0, "null": 0, "3HL4kqtJ": 1} {
		s := newFakeS3(t)
		s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPut {
				w.Header().Set("X-Amz-Version-Id", version)
			}
			return false
		})
		var log strings.Builder
		cfg := fastConfig(s.url)
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		if err := open(t, cfg).Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "keeps versions"); got != want {
			t.Errorf("version ID %q: got %d warnings, want %d", version, got, want)
		}
	}
}
