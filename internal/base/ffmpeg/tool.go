// Package ffmpeg runs ffmpeg as a child process: without a shell, with a minimal
// environment, at a lower priority than the node, with limits on pixels and memory, and
// never for longer than the node.
//
// For live media, [Tool.Convert] runs a child under a watchdog, and a [Supervisor] restarts it.
package ffmpeg

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Off is the path that disables ffmpeg.
const Off = "off"

// ErrMissing means that ffmpeg is disabled, is not installed, or does not run.
var ErrMissing = errors.New("ffmpeg is not available")

// What the log and the doctors tell the operator of a node without ffmpeg.
const (
	Consequences = "the node has no ffmpeg, so AAC from encoders and cameras has no sound, and video with B-frames does not play by WebRTC"
	Remedy       = "install ffmpeg 5.1 or newer, or correct --ffmpeg: docs/transcoding.md#install-ffmpeg"
)

// RemedyFor returns the remedy for an error of Path or Probe.
func RemedyFor(err error) string {
	if errors.Is(err, exec.ErrDot) {
		return "set --ffmpeg to its full path: a program in the working directory is not run by its name alone"
	}
	return Remedy
}

// Tool is an ffmpeg program and its running children. It is safe for concurrent use.
type Tool struct {
	path string
	log  *slog.Logger
	// loopback replaces inherited descriptors, which Windows lacks, by connections.
	loopback bool
	warnOnce sync.Once // about a restriction that the system refuses

	maxPixels       int
	childMemory     int64        // the limit of each child, in bytes
	availableMemory func() int64 // may lower that limit
	ledger          *memory.Ledger

	probeTimeout time.Duration
	probing      chan struct{} // a semaphore that guards probed
	probed       probeResult

	mu       sync.Mutex // guards the fields below, and Process.cpu
	children map[*Process]struct{}
	exited   usage // of the children that have exited
}

// usage is the CPU time of children: of all, and of those that are not checks.
type usage struct{ all, work time.Duration }

func (u *usage) add(cpu time.Duration, check bool) {
	u.all += cpu
	if !check {
		u.work += cpu
	}
}

// New returns the ffmpeg at path. An empty path searches PATH, and Off makes every use
// fail with ErrMissing. New does no I/O.
func New(path string, log *slog.Logger) *Tool {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Tool{
		path: path, log: log, loopback: runtime.GOOS == "windows",
		maxPixels: DefaultMaxPixels, childMemory: childMemory, availableMemory: sync.OnceValue(availableMemory),
		probeTimeout: probeTimeout, probing: make(chan struct{}, 1), children: map[*Process]struct{}{},
	}
}

// Path returns the program's file without running it, or an error that wraps ErrMissing.
func (t *Tool) Path() (string, error) {
	name := t.path
	switch name {
	case Off:
		return "", fmt.Errorf("%w: --ffmpeg is off", ErrMissing)
	case "":
		name = "ffmpeg"
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrMissing, err)
	}
	return path, nil
}

// CPU returns the CPU time of all children, running or exited. It never decreases. It is
// zero on systems other than Linux, macOS and Windows.
func (t *Tool) CPU() time.Duration { return t.usage().all }

// WorkCPU is CPU without the checks. They run just before a job, whose capacity would
// otherwise seem to be taken.
func (t *Tool) WorkCPU() time.Duration { return t.usage().work }

func (t *Tool) usage() usage {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := t.exited
	for p := range t.children {
		sum.add(p.updateCPU(), p.check)
	}
	return sum
}

// Running returns the number of running children.
func (t *Tool) Running() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.children)
}

// isolate keeps the node's environment and open files from an ffmpeg that is yet to start.
func isolate(cmd *exec.Cmd) {
	hideInheritedFiles()
	cmd.Env = environment()
}

// environment returns the variables that a child inherits: those that locate programs,
// libraries and the drivers of hardware encoders. The node's own may hold secrets.
func environment() []string {
	names := []string{
		"PATH", "HOME", "TMPDIR", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", "SYSTEMROOT", "TEMP", "TMP",
		"NVIDIA_VISIBLE_DEVICES", "NVIDIA_DRIVER_CAPABILITIES", // not the prefix, which API keys have too
	}
	prefixes := []string{"CUDA_", "LIBVA_", "ONEVPL_", "MFX_"}
	env := []string{"AV_LOG_FORCE_NOCOLOR=1"}
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(strings.ToUpper(v), "=")
		if slices.Contains(names, name) || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			env = append(env, v)
		}
	}
	return env
}
