package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

// progressInterval is the time between redraws. A command that is faster shows nothing.
const progressInterval = 250 * time.Millisecond

// progress keeps a status line with the elapsed time at the bottom of a terminal. It is
// also the command's stderr: whole lines that are written to it appear above the status.
// If stderr is not a terminal, it only passes them on.
type progress struct {
	stderr  io.Writer
	columns func() int // width of the terminal; nil if there is none
	start   time.Time

	mu      sync.Mutex  // guards the fields below and writes to stderr
	timer   *time.Timer // nil before the first status
	status  string
	drawn   int // columns that the status line occupies
	stopped bool
}

func newProgress(stderr io.Writer) *progress {
	p := &progress{stderr: stderr, start: time.Now()}
	if f, ok := stderr.(*os.File); ok && isTerminal(f) {
		p.columns = func() int {
			if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
				return width
			}
			return helpWidth
		}
	}
	return p
}

func (p *progress) isVisible() bool { return p.columns != nil }

// show sets the status, which must be printable ASCII.
func (p *progress) show(status string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = status
	if p.timer == nil && p.isVisible() {
		p.timer = time.AfterFunc(progressInterval, p.redraw)
	}
}

func (p *progress) redraw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	seconds := int(time.Since(p.start).Seconds())
	line := fmt.Sprintf("%-*s", p.drawn, fmt.Sprintf("[%d:%02d] %s", seconds/60, seconds%60, p.status))
	p.drawn = min(len(line), p.columns()-1)              // a carriage return does not undo a wrapped line
	_, _ = io.WriteString(p.stderr, "\r"+line[:p.drawn]) // progress output is best effort
	p.timer.Reset(progressInterval)
}

// erase removes the status line. The caller holds mu.
func (p *progress) erase() {
	if p.drawn > 0 {
		_, _ = io.WriteString(p.stderr, "\r"+strings.Repeat(" ", p.drawn)+"\r") // as above
		p.drawn = 0
	}
}

func (p *progress) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	return p.stderr.Write(text)
}

// stop removes the status line for good.
func (p *progress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.stopped = true
	if p.timer != nil {
		p.timer.Stop()
	}
}

// endedBy returns a writer that stops the progress before it writes to stdout, which
// may be the same terminal.
func (p *progress) endedBy(stdout io.Writer) io.Writer { return resultWriter{p, stdout} }

type resultWriter struct {
	progress *progress
	stdout   io.Writer
}

func (w resultWriter) Write(text []byte) (int, error) {
	w.progress.stop()
	return w.stdout.Write(text)
}
