package remote

import (
	"maps"
	"runtime"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// maxDeviceLogins is how many logins to one device may have failed or be undecided.
const maxDeviceLogins = 4

// device counts the logins of all sources that share a host, a user and a password, such as the
// channels of a recorder. The methods of a nil device allow everything.
//
// Some cameras answer a wrong path like a wrong password. So a proven source, one that has connected
// before, is paused only by the failures of other proven sources.
type device struct {
	reserved int // how many of maxDeviceLogins are left to others

	mu        sync.Mutex
	retained  *time.Timer // see retain
	all       failedLogins
	proven    failedLogins
	undecided int
	changed   chan struct{} // closed by end; nil unless a source waits
}

// begin starts a login and returns nil, or returns a channel that is closed when it is worth asking
// again. pausedUntil is zero unless failures alone are the reason.
func (d *device) begin(forced, proven bool) (changed <-chan struct{}, pausedUntil time.Time) {
	if d == nil {
		return nil, pausedUntil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	failed := &d.all
	if proven {
		failed = &d.proven
	}
	if time.Since(failed.last) >= loginPause {
		failed.failures = 0
	}
	limit := maxDeviceLogins - d.reserved
	if forced || failed.failures+d.undecided < limit {
		d.undecided++
		return nil, pausedUntil
	}
	if failed.failures >= limit {
		pausedUntil = failed.last.Add(loginPause)
	}
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.changed, pausedUntil
}

// end takes the result of a login that begin has started.
func (d *device) end(err error, proven bool) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.undecided--
	d.all.record(err)
	if proven || err == nil {
		d.proven.record(err)
	}
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// retain keeps a device that no task refers to until its failures have expired.
func (d *device) retain() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.retained != nil {
		d.retained.Stop()
	}
	d.retained = time.AfterFunc(loginPause, func() { runtime.KeepAlive(d) })
}

type deviceKey struct{ host, user, secret string }

// devices holds each device for as long as a task refers to it.
type devices struct {
	mu    sync.Mutex
	byKey map[deviceKey]weak.Pointer[device]
}

// of returns the device of a camera with a login, and otherwise nil.
func (s *devices) of(r bridge.Remote) *device {
	if !strings.HasPrefix(r.URL.Scheme, bridge.RTSP) || r.URL.User == nil && r.Secret == "" {
		return nil
	}
	return s.get(deviceKey{strings.ToLower(r.URL.Host), r.URL.User.String(), r.Secret}, 0)
}

// ofVerifications returns the device that counts the verifications at a record's target, whatever
// their user and password. It leaves one login to the stored source, whose password may be wrong too.
func (s *devices) ofVerifications(target string) *device {
	return s.get(deviceKey{host: strings.ToLower(target)}, 1)
}

func (s *devices) get(key deviceKey, reserved int) *device {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.byKey[key].Value(); d != nil {
		return d
	}
	if s.byKey == nil {
		s.byKey = map[deviceKey]weak.Pointer[device]{}
	}
	maps.DeleteFunc(s.byKey, func(_ deviceKey, d weak.Pointer[device]) bool { return d.Value() == nil })
	d := &device{reserved: reserved}
	s.byKey[key] = weak.Make(d)
	return d
}
