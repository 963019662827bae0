package testenv

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
)

// outcome records how a test was ended.
type outcome struct {
	testing.TB
	text string
}

func (o *outcome) Skipf(format string, args ...any)  { o.end("skip: "+format, args) }
func (o *outcome) Fatalf(format string, args ...any) { o.end("fail: "+format, args) }

func (o *outcome) end(format string, args []any) {
	o.text = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMissingNeedSkipsUnlessRequired(t *testing.T) {
	met := Requirement{"air", func(testing.TB) error { return nil }}
	unmet := Requirement{"a key", func(testing.TB) error { return errors.New("not found") }}
	for required, verdict := range map[string]string{"": "skip", "1": "fail"} {
		t.Setenv("SLUICE_REQUIRE_ALL", required)
		for want, test := range map[string]func(testing.TB){
			"":                                   func(t testing.TB) { t.Helper(); Need(t, met) },
			verdict + ": needs a key: not found": func(t testing.TB) { t.Helper(); Need(t, met, unmet) },
			verdict + ": needs no-such-tool: install it, or run scripts/deps": func(t testing.TB) { t.Helper(); Tool(t, "no-such-tool") },
		} {
			o := &outcome{TB: t}
			var running sync.WaitGroup
			running.Go(func() { test(o) })
			running.Wait()
			if o.text != want {
				t.Errorf("SLUICE_REQUIRE_ALL=%q: got %q, want %q", required, o.text, want)
			}
		}
	}
}
