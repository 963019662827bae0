package remote

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge/rtsp"
)

// Cameras lock a client's address out after five to seven failed logins, for about half an hour.
// The right password then fails too.
const (
	maxFailedLogins = 2
	loginPause      = 35 * time.Minute
)

// logins keeps a source from repeating a wrong password. It outlasts the stops of an on-demand
// source. Only the task's goroutine uses it, except for resume.
type logins struct {
	failures int
	last     time.Time     // of the last failure
	resume   chan struct{} // ends a pause; see signal
}

// record notes the result of a setup.
func (l *logins) record(err error) {
	switch {
	case err == nil:
		l.failures = 0
	case errors.Is(err, rtsp.ErrPassword):
		l.failures++
		l.last = time.Now()
	}
	if len(l.resume) > 0 { // this attempt has served that request
		<-l.resume
	}
}

// await returns when the next login may be tried, or ctx is done. It reports a pause.
func (l *logins) await(ctx context.Context, report func(state string, f Fault)) error {
	pause := loginPause - time.Since(l.last)
	if l.failures < maxFailedLogins || pause <= 0 {
		return nil
	}
	f := faultOf(rtsp.ErrPassword)
	f.Detail += "; to avoid a lockout, the next attempt is at " + l.last.Add(loginPause).UTC().Format("15:04 MST") + ", or when the source is saved again"
	report(retrying, f)
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	case <-l.resume:
		l.last = time.Time{}
	}
	return ctx.Err()
}
