package main

import (
	"io"
	"strings"
	"testing"
)

func TestDigestNamesCauses(t *testing.T) {
	const report = `==================
WARNING: DATA RACE
Write at 0x01 by goroutine 8:
  a.set()
      example.com/a/set.go:5 +0x44
  a.run()
      example.com/a/run.go:9 +0x1

Previous read at 0x01 by goroutine 7:
  b.get()
      example.com/b/get.go:3 +0x30
==================
`
	sum := newTotals(io.Discard)
	for line := range strings.Lines(report) {
		sum.add(event{Action: "output", Package: "p", Test: "TestPasses", Output: line})
	}
	sum.add(event{Action: "pass", Package: "p", Test: "TestPasses"})
	sum.add(event{Action: "output", Package: "p", Test: "TestFails", Output: "    a_test.go:7: got 1, want 2\n"})
	sum.add(event{Action: "output", Package: "p", Test: "TestFails", Output: "    time=now msg=stopped\n"})
	sum.add(event{Action: "fail", Package: "p", Test: "TestFails"})
	var got strings.Builder
	sum.digest.print(&got)
	const want = `== failures
Write at 0x01 by goroutine 8: a/set.go:5 a/run.go:9
Previous read at 0x01 by goroutine 7: b/get.go:3
TestFails: a_test.go:7: got 1, want 2
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

func TestDigestSkipsChildLogs(t *testing.T) {
	const child = "    proc.go:68: ffmpeg: Stream mapping:\n"
	for _, cause := range []string{"    a_test.go:7: got 1, want 2\n", "    clips.go:59: the publisher gave up\n", "SIGSEGV: segmentation violation\n"} {
		var d digest
		d.addFailure("Test", []string{cause, child, child, child})
		if want := "Test: " + strings.TrimSpace(cause); len(d.messages) != 1 || d.messages[0] != want {
			t.Errorf("got %q, want only %q", d.messages, want)
		}
	}
}
