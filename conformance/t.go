package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// Outcome is the result status of a check.
type Outcome string

// The outcomes. A check that does not apply to the server is skipped with a reason, and
// counts as neither passed nor failed.
const (
	Pass Outcome = "pass"
	Fail Outcome = "fail"
	Skip Outcome = "skip"
)

// Room holds the endpoint URLs of one room.
type Room struct{ WHIP, WHEP string }

// T is the state of a running check, similar to testing.T. Only Errorf and Context may
// be called from other goroutines.
type T struct {
	Room   Room // a URL is empty if the target has no such endpoint
	check  *Check
	suite  *suite
	ctx    context.Context //nolint:containedctx // like testing.T, a T lives for one call
	client *http.Client

	cleanups   []func()
	deleted    map[string]bool // URLs of deleted sessions
	cleanupCtx context.Context //nolint:containedctx // for cleanup functions, which may run after ctx is done

	mu       sync.Mutex // guards the fields below
	outcome  Outcome
	messages []string
}

// Context returns a context that is done when the check times out.
func (t *T) Context() context.Context { return t.ctx }

// Strict reports whether the check requires Sluice's behaviour where the standard
// leaves a choice.
func (t *T) Strict() bool { return t.suite.target.Strict }

// Token returns the target's bearer token, or "".
func (t *T) Token() string { return t.suite.target.Token }

// Cleanup registers f to run when the check ends. Cleanup functions run in reverse
// order.
func (t *T) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// Errorf records a failure and continues.
func (t *T) Errorf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcome = Fail
	t.messages = append(t.messages, fmt.Sprintf(format, args...))
}

// Fatalf records a failure and ends the check.
func (t *T) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	runtime.Goexit()
}

// Skipf ends a check that does not apply to this server. An earlier failure remains.
func (t *T) Skipf(format string, args ...any) {
	t.mu.Lock()
	if t.outcome != Fail {
		t.outcome = Skip
		t.messages = append(t.messages, fmt.Sprintf(format, args...))
	}
	t.mu.Unlock()
	runtime.Goexit()
}

// Sleep pauses for d. It ends the check with a failure if the check times out.
func (t *T) Sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.ctx.Done():
		t.Fatalf("the check timed out")
	}
}

// Until polls ok and reports whether it became true within d.
func (t *T) Until(d time.Duration, ok func() bool) bool {
	limit := time.Now().Add(d)
	for !ok() {
		if time.Now().After(limit) || t.ctx.Err() != nil {
			return false
		}
		t.Sleep(20 * time.Millisecond)
	}
	return true
}

// run runs the check and its cleanup functions and returns the result.
func (t *T) run() Result {
	start := time.Now()
	done := make(chan struct{})
	go func() { // waited for just below; Goexit ends it
		defer close(done)
		defer t.clean()
		defer t.recover()
		t.check.Run(t)
	}()
	<-done
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outcome == "" {
		t.outcome = Pass
	}
	c := t.check
	return Result{
		ID: c.ID, Section: c.Section, Level: c.Level, What: c.What,
		Result: t.outcome, Detail: strings.Join(t.messages, "; "), Duration: time.Since(start).Milliseconds(),
	}
}

// recover turns a panic into a failure, so that a server's response cannot crash the
// suite.
func (t *T) recover() {
	if v := recover(); v != nil {
		t.Errorf("the check panicked: %v at %s", v, firstFrames(debug.Stack()))
	}
}

// cleanupTimeout limits the total time of a check's cleanup functions.
const cleanupTimeout = 20 * time.Second

func (t *T) clean() {
	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(t.ctx), cleanupTimeout)
	defer cancel()
	t.cleanupCtx = cleanupCtx
	for len(t.cleanups) > 0 {
		last := len(t.cleanups) - 1
		f := t.cleanups[last]
		t.cleanups = t.cleanups[:last]
		func() {
			defer t.recover()
			f()
		}()
	}
}

func firstFrames(stack []byte) string {
	lines := strings.Split(string(stack), "\n")
	return strings.Join(lines[:min(len(lines), 12)], " | ")
}

// errNoResponse reports a connection that was closed without a response.
var errNoResponse = errors.New("the connection ended without a response")
