package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// script writes a shell script that replaces a program, and returns its path.
func script(t *testing.T, name, body string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+body), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

const (
	// The fake servers log their process ID, print their addresses and sleep.
	naiveScript  = "echo naive $$ >>\"$LOG\"; echo 'http 127.0.0.1:81'; echo 'udp  127.0.0.1:82'; exec sleep 60\n"
	sluiceScript = "echo sluice $$ >>\"$LOG\"; echo 'http     http://127.0.0.1:80'; echo 'publish  http://127.0.0.1:80/whip/demo  (page x)'; exec sleep 60\n"
)

// fakePrograms returns a benchmark in which scripts replace the real programs, and the
// path of their log. The generator prints a report with one step.
func fakePrograms(t *testing.T) (b *benchmark, log string) {
	t.Helper()
	testenv.Tool(t, "taskset")
	log = filepath.Join(t.TempDir(), "log")
	t.Setenv("LOG", log)
	report := filepath.Join(t.TempDir(), "report.json")
	if err := os.WriteFile(report, encoded(t, bench.Report{Steps: []bench.Step{fullStep()}}), 0o600); err != nil {
		t.Fatal(err)
	}
	built := builder{dir: t.TempDir()}
	for which, text := range map[side]string{naive: naiveScript, sluice: sluiceScript, base: sluiceScript} {
		if err := os.Rename(script(t, string(which), text), built.path(which, false)); err != nil {
			t.Fatal(err)
		}
	}
	return &benchmark{
		options: options{window: time.Second, rounds: 2}, builder: built, work: t.TempDir(), progress: io.Discard,
		// The generator exits with status 1 when a viewer was not served.
		generator: script(t, "generator", "echo generator $3 >>\"$LOG\"; cat '"+report+"'; exit 1\n"),
	}, log
}

func TestServersStartAndEnd(t *testing.T) {
	b, _ := fakePrograms(t)
	for which, want := range map[side][2]string{
		naive:  {"http://127.0.0.1:81/whip", "http://127.0.0.1:81/whep"},
		sluice: {"http://127.0.0.1:80/whip/demo", "http://127.0.0.1:80/whep/demo"},
	} {
		srv, err := start(t.Context(), b.builder.path(which, false), which, load{}, 0, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if srv.whip != want[0] || srv.whep != want[1] {
			t.Errorf("%s: got %s and %s, want %s and %s", which, srv.whip, srv.whep, want[0], want[1])
		}
		affinity, err := os.ReadFile("/proc/" + strconv.Itoa(srv.pid) + "/status")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(affinity), "Cpus_allowed_list:\t0\n") {
			t.Errorf("%s: not on core 0 alone:\n%s", which, affinity)
		}
		if err := srv.close(); err != nil {
			t.Errorf("%s: close: %v", which, err)
		}
		if err := syscall.Kill(srv.pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("%s: the process is still there after close: %v", which, err)
		}
	}
}

func TestServerStartErrors(t *testing.T) {
	testenv.Tool(t, "taskset")
	for name, test := range map[string][2]string{
		"exits early":  {"echo the port is taken; exit 3\n", "the port is taken"},
		"missing":      {"", "No such file"},
		"large output": {"head -c 200000 /dev/zero | tr '\\0' x; exit 3\n", "exited during startup"},
	} {
		path := "/nonexistent"
		if test[0] != "" {
			path = script(t, "naive", test[0])
		}
		_, err := start(t.Context(), path, naive, load{}, 0, t.TempDir())
		if err == nil || !strings.Contains(err.Error(), test[1]) {
			t.Errorf("%s: got %v, want an error containing %q", name, err, test[1])
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := start(ctx, script(t, "naive", "exec sleep 60\n"), naive, load{}, 0, t.TempDir()); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: got %v", err)
	}
}

func TestTailKeepsTheEnd(t *testing.T) {
	output := newTail()
	more := output.more()
	for i := range 30_000 {
		fmt.Fprintf(output, "line %d\n", i)
	}
	select {
	case <-more:
	default:
		t.Error("Write did not close the channel returned by more")
	}
	if n := len(output.all()); n > maxOutput {
		t.Errorf("%d bytes are kept, want no more than %d", n, maxOutput)
	}
	if got := output.String(); strings.Count(got, "\n") != tailLines || !strings.HasSuffix(got, "line 29998\nline 29999\n") {
		t.Errorf("got %q, want the last %d lines", got, tailLines)
	}
}

// TestRunRounds checks that each round measures naive and then Sluice, each with a
// fresh server that is stopped afterwards.
func TestRunRounds(t *testing.T) {
	b, log := fakePrograms(t)
	results, err := b.runRounds(t.Context(), scenarios()[0])
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, r := range results {
		order = append(order, string(r.Side)+strconv.Itoa(r.Round))
		if r.Figures.MicrosPerPacket != 1.5 || len(r.Report) == 0 {
			t.Errorf("got %+v, want what the generator reported", r)
		}
	}
	if want := []string{"naive1", "sluice1", "naive2", "sluice2"}; !slices.Equal(order, want) {
		t.Errorf("got %v, want %v", order, want)
	}
	logged, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	var started []string
	for line := range strings.Lines(string(logged)) {
		program, what, _ := strings.Cut(strings.TrimSpace(line), " ")
		started = append(started, program)
		if program == "generator" {
			if want := "http://127.0.0.1:8"; !strings.HasPrefix(what, want) {
				t.Errorf("the generator was sent to %q, want %s…", what, want)
			}
			continue
		}
		pid, err := strconv.Atoi(what)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("%s is still there: %v", program, err)
		}
	}
	if want := []string{"naive", "generator", "sluice", "generator", "naive", "generator", "sluice", "generator"}; !slices.Equal(started, want) {
		t.Errorf("started %v, want %v", started, want)
	}
}

func TestBaseAlsoRunsAgainstItself(t *testing.T) {
	b, _ := fakePrograms(t)
	s := scenario{against: base, load: load{viewers: []int{1}}}
	for _, tt := range []struct {
		run  func(context.Context, scenario) ([]result, error)
		want []side
	}{
		{b.runRounds, []side{base, sluice, base, sluice, baseAgain}},
		{b.runTogether, []side{base, sluice, base, sluice, baseAgain, baseAgain}},
	} {
		results, err := tt.run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		var got []side
		for _, r := range results {
			got = append(got, r.Side)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("got %v, want %v", got, tt.want)
		}
	}
}

// TestFailureIncludesOutput checks that a run without a report returns the output of
// both processes and stops its server.
func TestFailureIncludesOutput(t *testing.T) {
	b, log := fakePrograms(t)
	b.generator = script(t, "generator", "echo no route to the server >&2; exit 2\n")
	_, err := b.runRounds(t.Context(), scenarios()[0])
	for _, want := range []string{"browsers, naive, round 1", "no route to the server", "http 127.0.0.1:81"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error containing %q", err, want)
		}
	}
	logged, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(string(logged), "naive ")))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the server is still there: %v", err)
	}
}

// TestFailedScenarioDoesNotStopOthers checks that the next scenario runs after a
// failure, but not after an interrupt.
func TestFailedScenarioDoesNotStopOthers(t *testing.T) {
	b, _ := fakePrograms(t)
	good := b.generator
	b.generator = script(t, "generator", "case \"$*\" in *--srtp*) echo broken >&2; exit 2;; esac; exec '"+good+"' \"$@\"\n")
	b.options = options{window: time.Second, rounds: 1, only: []string{"cm", "spaced"}}
	selected, err := choose(b.options)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	r := new(report)
	err = b.all(t.Context(), selected, r, &out)
	if err == nil || !strings.Contains(err.Error(), "paired: cm, naive, round 1") || !strings.Contains(err.Error(), "broken") {
		t.Errorf("got %v, want the error of the failed scenario", err)
	}
	if !strings.Contains(out.String(), title("spaced")) || strings.Contains(out.String(), title("cm")) || len(r.Results) != 2 {
		t.Errorf("got %q and %d results, want the table of the other scenario and its two", out.String(), len(r.Results))
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.all(ctx, selected, new(report), io.Discard); !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "paired") {
		t.Errorf("interrupted: got %v", err)
	}
}

func TestLimitTakesThreeRuns(t *testing.T) {
	b, log := fakePrograms(t)
	dir := t.TempDir()
	one, two := filepath.Join(dir, "one"), filepath.Join(dir, "two")
	for path, steps := range map[string]int{one: 1, two: 2} {
		r := bench.Report{}
		for range steps {
			r.Steps = append(r.Steps, fullStep())
		}
		if err := os.WriteFile(path, encoded(t, r), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.generator = script(t, "generator", "echo viewers $7 in $3 >>\"$LOG\"; case $7 in *,*) cat '"+two+"';; *) cat '"+one+"';; esac\n")
	results, err := b.measureLimit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(results) != 4 {
		t.Fatalf("got %d results, want 4", len(results))
	}
	if got := results[3].Figures.Connected; got != 10*workingRooms {
		t.Errorf("got %d viewers in the rooms, want %d", got, 10*workingRooms)
	}
	logged, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	// Ten viewers are admitted, so the working load is 6 and the overload is 30.
	for _, want := range []string{
		"viewers 4000 in http://127.0.0.1:80/whip/demo\n", "viewers 6,30 in http://127.0.0.1:80/whip/demo\n",
		"viewers 1 in http://127.0.0.1:80/whip/room-1\n", fmt.Sprintf("viewers 1 in http://127.0.0.1:80/whip/room-%d\n", workingRooms),
	} {
		if !strings.Contains(string(logged), want) {
			t.Errorf("got %q, want %q", logged, want)
		}
	}
}

// TestSmallBufferOverlay fails when the constant that the shaped scenario replaces changes.
func TestSmallBufferOverlay(t *testing.T) {
	prefix := filepath.Join(t.TempDir(), "server")
	if _, err := smallBufferOverlay("../../..", prefix); err != nil {
		t.Fatal(err)
	}
	if source, err := os.ReadFile(prefix + ".go"); err != nil || !strings.Contains(string(source), "SocketBuffer = 212992\n") {
		t.Errorf("got %v and\n%s", err, source)
	}
}
