package testlog

import (
	"fmt"
	"io"
	"testing"
)

type capturedTest struct {
	testing.TB
	log *Buffer
}

func (c capturedTest) Output() io.Writer { return c.log }

func TestOutputEndsWithTheTest(t *testing.T) {
	var log Buffer
	var w io.Writer
	t.Run("owner", func(t *testing.T) {
		w = Output(capturedTest{t, &log})
		t.Cleanup(func() { fmt.Fprint(w, "stopping") })
	})
	fmt.Fprint(w, "late")
	if got := log.String(); got != "stopping" {
		t.Errorf("got %q, want only what was written until the end of the test", got)
	}
}
