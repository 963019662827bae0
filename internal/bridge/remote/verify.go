package remote

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/node/access"
	"github.com/sluicemedia/sluice/internal/node/problem"
	"github.com/sluicemedia/sluice/session"
)

// verifyTimeout is how long a source has to connect with settings that are not stored yet.
const verifyTimeout = 8 * time.Second

// verify connects once to a source that is not stored, and disconnects without publishing. The
// connection is admitted like a stored one, and is charged to the caller.
func (s *Service) verify(ctx context.Context, caller access.Principal, r record) error {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	r.Holder = caller.HolderName(r.id.Room)
	t := newTask(s, r)
	fault := t.admit(ctx, 0, func() {}, func(ctx context.Context, _ session.Labels, _ func()) Fault {
		t.logins.force()
		reader, err := t.open(ctx, false)
		t.logins.record(err)
		if err != nil {
			return t.failure(err)
		}
		_ = reader.Close() // the server has accepted the settings
		return Fault{}
	})
	if fault.Cause == "" {
		return ctx.Err() // a canceled attempt has no cause
	}
	return problem.Newf("source-failed", "The attempt failed: %s. Compare the address, the path and the login with the camera's settings or manual.", strings.TrimSuffix(cmp.Or(fault.Detail, fault.Cause), "."))
}
