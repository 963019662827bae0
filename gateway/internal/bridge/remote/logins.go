package remote

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtsp"
)

// Cameras lock a client's address out after five to seven failed logins, for about half an hour.
// The right password then fails too.
const (
	// maxFailedLogins applies once a source has connected. Before that, the first failure pauses it,
	// which leaves a user several attempts at typing the password.
	maxFailedLogins = 2
	loginPause      = 35 * time.Minute
)

// failedLogins counts the wrong passwords since the last right one.
type failedLogins struct {
	failures int
	last     time.Time
}

// record notes the result of a setup.
func (f *failedLogins) record(err error) {
	switch {
	case err == nil:
		f.failures = 0
	case errors.Is(err, rtsp.ErrPassword):
		f.failures++
		f.last = time.Now()
	}
}

var errNoLogin = errors.New("the attempt has ended before a login")

// logins keeps a source from repeating a wrong password. It outlasts the stops of an on-demand
// source. Only the task's goroutine uses it, except for resume.
type logins struct {
	own    failedLogins
	device *device       // may be nil
	proven bool          // a login has succeeded
	begun  bool          // the device awaits a result
	resume chan struct{} // ends a pause; see signal
}

// record notes the result of the login that await has allowed. Further calls do nothing.
func (l *logins) record(err error) {
	if !l.begun {
		return
	}
	l.begun = false
	l.own.record(err)
	l.device.end(err, l.proven)
	l.proven = l.proven || err == nil
	if len(l.resume) > 0 { // this attempt has served that request
		<-l.resume
	}
}

// force begins a login that a user has asked for, regardless of any pause.
func (l *logins) force() {
	l.device.begin(true, l.proven)
	l.begun = true
}

func (l *logins) hasFailedTooOften() bool {
	return l.own.failures >= maxFailedLogins || l.own.failures > 0 && !l.proven
}

// await returns when the next login may be tried, or ctx is done. It reports a pause.
func (l *logins) await(ctx context.Context, report func(state string, f Fault)) error {
	for forced := false; ctx.Err() == nil; {
		var changed <-chan struct{}
		until := l.own.last.Add(loginPause)
		if !l.hasFailedTooOften() || time.Until(until) <= 0 {
			changed, until = l.device.begin(forced, l.proven)
			if changed == nil {
				l.begun = true
				return nil
			}
		}
		var passed <-chan time.Time
		switch {
		case len(l.resume) > 0:
		case until.IsZero():
			report(connecting, Fault{})
		default:
			f := faultOf(rtsp.ErrPassword)
			if !l.proven {
				f.Detail += "; some cameras also answer a wrong path in this way"
			}
			f.Detail += "; to avoid a lockout, the next attempt is at " + until.UTC().Format("15:04 MST") + ", or when the source is saved again"
			report(retrying, f)
			passed = time.After(time.Until(until))
		}
		select {
		case <-ctx.Done():
		case <-passed:
		case <-changed:
		case <-l.resume:
			l.own.last, forced = time.Time{}, true
		}
	}
	return ctx.Err()
}
