package remote

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtsp"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// verifyTimeout is how long a source has to connect with settings that are not stored yet.
const verifyTimeout = 8 * time.Second

// verify connects once with the settings of a source, unless it is live with them, and disconnects
// without publishing. The connection is admitted like a stored one, and is charged to the caller.
func (s *Service) verify(ctx context.Context, caller access.Principal, r record) error {
	if s.isLiveWith(r) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	r.Holder = caller.HolderName(r.id.Room)
	t := newTask(s, r)
	var camera *device
	if t.logins.device != nil {
		camera = s.devices.ofVerifications(r.Target)
	}
	fault := t.admit(ctx, 0, func() {}, func(ctx context.Context, _ session.Labels, _ func()) Fault {
		return t.tryLogin(ctx, camera)
	})
	if fault.Cause == "" {
		return ctx.Err() // a canceled attempt has no cause
	}
	return problem.Newf("source-failed", "The attempt failed: %s. Compare the address, the path and the login with the camera's settings or manual.", strings.TrimSuffix(cmp.Or(fault.Detail, fault.Cause), "."))
}

// isLiveWith reports whether the stored source is live with the endpoint and fingerprint of r.
func (s *Service) isLiveWith(r record) bool {
	t := s.supervisor(r.id.Room).task(r.id)
	if t == nil || t.status().State != live {
		return false
	}
	endpoint, err := s.cfg.Key.open(t.record)
	return err == nil && endpoint == r.Endpoint && t.record.Fingerprint == r.Fingerprint
}

// tryLogin connects and disconnects, unless the camera has refused too many logins. camera may be nil.
func (t *task) tryLogin(ctx context.Context, camera *device) Fault {
	for {
		changed, pausedUntil := camera.begin(false, false)
		if changed == nil {
			break
		}
		if !pausedUntil.IsZero() {
			f := faultOf(rtsp.ErrPassword)
			f.Detail = "the server has refused several logins; to avoid a lockout, no other is verified before " + pausedUntil.UTC().Format("15:04 MST")
			return f
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return t.failure(ctx.Err())
		}
	}
	t.logins.force()
	reader, err := t.open(ctx, false)
	t.logins.record(err)
	camera.end(err, false)
	if camera != nil && errors.Is(err, rtsp.ErrPassword) {
		camera.retain()
	}
	if err != nil {
		return t.failure(err)
	}
	_ = reader.Close() // the server has accepted the settings
	return Fault{}
}
