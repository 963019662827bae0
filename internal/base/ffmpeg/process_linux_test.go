package ffmpeg

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/test/testproc"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const parentVariable = "SLUICE_TEST_FFMPEG_PARENT"

// TestMain can also act as a node: it starts one child, prints its ID and waits.
func TestMain(m *testing.M) {
	if os.Getenv(parentVariable) != "" {
		p, err := New("sleep", nil).Start(context.Background(), Command{Args: []string{"600"}})
		if err != nil {
			panic(err)
		}
		fmt.Println(p.PID())
		_ = p.Wait()
		return
	}
	if len(os.Args) == 2 && os.Args[1] == allocateArgument {
		allocate()
		return
	}
	goleak.VerifyTestMain(m)
}

// startShell runs a script in place of ffmpeg, for behavior that does not depend on it.
func startShell(t *testing.T, script string, inputs, outputs int, args ...string) *Process {
	t.Helper()
	p, err := New("sh", nil).Start(t.Context(), Command{
		Name: "test", Args: append([]string{"-c", script, "sh"}, args...), Inputs: inputs, Outputs: outputs,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func readAll(t *testing.T, r io.Reader) string {
	t.Helper()
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(b))
}

// processState returns the state letter of a process, or "" if it is gone.
func processState(pid int) string {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if _, rest, ok := strings.Cut(string(stat), ") "); ok && rest[0] != 'Z' {
		return rest[:1]
	}
	return ""
}

func readPID(t *testing.T, r io.Reader) int {
	t.Helper()
	line, _ := bufio.NewReader(r).ReadString('\n')
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

func TestPipes(t *testing.T) {
	p := startShell(t, `echo "$@"; cat <&3 >&4`, 2, 2, InputURL(0), InputURL(1), OutputURL(0), OutputURL(1), "$(text)")
	if _, err := io.WriteString(p.In[1], "frame"); err != nil {
		t.Fatal(err)
	}
	p.In[1].Close()
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"pipe:0 pipe:3 pipe:1 pipe:4 $(text)", "frame"} {
		if got := readAll(t, p.Out[i]); got != want {
			t.Errorf("output %d: got %q, want %q", i, got, want)
		}
	}
}

func TestEnvironmentIsMinimal(t *testing.T) {
	t.Setenv("SLUICE_CLUSTER_SECRET", "secret")
	t.Setenv("NVIDIA_API_KEY", "secret")
	t.Setenv("LIBVA_DRIVER_NAME", "iHD")
	got := readAll(t, startShell(t, "env", 0, 1).Out[0])
	if strings.Contains(got, "=secret") || !strings.Contains(got, "LIBVA_DRIVER_NAME=iHD") || !strings.Contains(got, "PATH=") {
		t.Errorf("got the environment\n%s", got)
	}
}

func TestErrorHasEndOfStderr(t *testing.T) {
	err := startShell(t, "seq 5000 >&2; exit 3", 0, 0).Wait()
	exit, ok := errors.AsType[*ExitError](err)
	if !ok || len(exit.Stderr) > tailSize || len(exit.Stderr) < tailSize-2 || !strings.HasSuffix(err.Error(), "4999\n5000") ||
		!strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("got %v, want status 3 and the last 4 KiB", err)
	}
}

func TestPriorityIsLower(t *testing.T) {
	p := startShell(t, "read line", 1, 0)
	own, _ := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	// The system call returns 20 minus the nice value.
	if got, err := syscall.Getpriority(syscall.PRIO_PROCESS, p.PID()); err != nil || got != max(1, own-niceIncrement) {
		t.Errorf("got priority %d (%v) beside the node's %d", got, err, own)
	}
}

func TestKillEndsStoppedChildAndItsChildren(t *testing.T) {
	p := startShell(t, "sleep 600 & echo $!; kill -STOP $$", 1, 1)
	grandchild := readPID(t, p.Out[0])
	written := make(chan error)
	go func() {
		_, err := p.In[0].Write(make([]byte, 4<<20))
		written <- err
	}()
	testwait.Eventually(t, "the child stops", func() bool { return processState(p.PID()) == "T" })
	p.Kill()
	if err := <-written; err == nil {
		t.Error("a blocked write succeeded")
	}
	if err := p.Wait(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	testwait.Eventually(t, "the grandchild exits", func() bool { return processState(grandchild) == "" })
}

func TestStoppedChildDiesWithKilledNode(t *testing.T) {
	node := exec.CommandContext(t.Context(), os.Args[0])
	node.Env = append(os.Environ(), parentVariable+"=1")
	out, err := node.StdoutPipe()
	if err = errors.Join(err, node.Start()); err != nil {
		t.Fatal(err)
	}
	child := readPID(t, out)
	testproc.Suspend(t, child)
	_ = node.Process.Kill()
	_ = node.Wait()
	testwait.Eventually(t, "the child exits", func() bool { return processState(child) == "" })
}

func TestChildGetsNoFileOfTheNode(t *testing.T) {
	key, err := os.Create(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	node := exec.CommandContext(t.Context(), os.Args[0])
	node.Env, node.ExtraFiles = append(os.Environ(), parentVariable+"=1"), []*os.File{key}
	out, err := node.StdoutPipe()
	if err = errors.Join(err, node.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = node.Process.Kill(), node.Wait() }()
	if file, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/3", readPID(t, out))); filepath.Base(file) == "key" {
		t.Errorf("the child has %s open", file)
	}
}

func TestChecksAreNoWork(t *testing.T) {
	tool := New("sh", nil)
	for _, check := range []bool{true, false} {
		before := tool.CPU()
		p, err := tool.Start(t.Context(), Command{Args: []string{"-c", "while :; do :; done"}, Check: check})
		if err != nil {
			t.Fatal(err)
		}
		testwait.Eventually(t, "the child uses CPU", func() bool { return tool.CPU() > before })
		running := tool.WorkCPU()
		p.Kill()
		if (running == 0) != check || (tool.WorkCPU() == 0) != check {
			t.Errorf("check %v: got %v of work, and %v after the exit", check, running, tool.WorkCPU())
		}
	}
}

func writeScript(t *testing.T, path, script string) {
	t.Helper()
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
}

// The program has a relative path. It is absent at first, then hangs, and is then replaced
// by a script that leaves a process behind.
func TestProbeFollowsTheProgram(t *testing.T) {
	t.Chdir(t.TempDir())
	tool := New("./ffmpeg", nil)
	expect := func(text string) {
		t.Helper()
		_, err := tool.Probe(t.Context())
		if !errors.Is(err, ErrMissing) || errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want ErrMissing about %q", err, text)
		}
	}
	expect("no such file")
	writeScript(t, "ffmpeg", "sleep 600")
	if err := os.Chtimes("ffmpeg", time.Time{}, time.Unix(1e9, 0)); err != nil {
		t.Fatal(err)
	}
	tool.probeTimeout = 50 * time.Millisecond
	expect("./ffmpeg did not print its version and codecs within 50ms")
	tool.probeTimeout = probeTimeout
	tool.probed.retryAt = time.Now().Add(time.Hour)
	expect("within 50ms") // remembered
	writeScript(t, "ffmpeg", "sleep 600 & echo ffmpeg version 7.1")
	if info, err := tool.Probe(t.Context()); err != nil || info.Version != "7.1" {
		t.Errorf("got version %q and %v", info.Version, err)
	}
}

func TestCPUCountsRunningAndExitedChildren(t *testing.T) {
	p := startShell(t, "while :; do :; done", 0, 0)
	testwait.Eventually(t, "the child uses 20 ms", func() bool { return p.tool.CPU().Milliseconds() >= 20 })
	before := p.tool.CPU()
	p.Kill()
	if got := p.tool.CPU(); got < before || got != p.CPU() || p.tool.Running() != 0 {
		t.Errorf("got %v in total, %v for the child and %d running; %v before the exit", got, p.CPU(), p.tool.Running(), before)
	}
}

func TestMissing(t *testing.T) {
	for _, path := range []string{Off, filepath.Join(t.TempDir(), "ffmpeg"), t.TempDir(), "true", "false"} {
		if _, err := New(path, nil).Probe(t.Context()); !errors.Is(err, ErrMissing) {
			t.Errorf("%s: got %v, want ErrMissing", path, err)
		}
	}
	if _, err := New(Off, nil).Start(t.Context(), Command{}); !errors.Is(err, ErrMissing) {
		t.Errorf("got %v, want ErrMissing", err)
	}
}

// The first HLS viewer waits for the probe, which would starve on a busy machine.
func TestProbeKeepsThePriority(t *testing.T) {
	t.Chdir(t.TempDir())
	// The output exceeds what a pipe holds, so nice runs after Start has returned.
	writeScript(t, "ffmpeg", "head -c 100000 /dev/zero; nice >>priorities")
	_, _ = New("./ffmpeg", nil).Probe(t.Context()) // it fails, because the script prints no version
	own, _ := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	got, err := os.ReadFile("priorities")
	if want := strings.Repeat(strconv.Itoa(20-own)+"\n", 3); string(got) != want {
		t.Errorf("got the nice values %q (%v), want %q", got, err, want)
	}
}
