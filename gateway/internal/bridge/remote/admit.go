package remote

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// The most that a server can make a connection hold without media, in bytes: a PeerConnection with
// an HTTP response, or else buffers and an RTSP message.
const webRTCSize, otherSize = 384 << 10, 256 << 10

// connection runs one admitted connection, and returns the cause of its end. It calls started
// when it has left its setup.
type connection func(ctx context.Context, labels session.Labels, started func()) Fault

// admit waits for a place, passes the gate and calls connect. It returns the cause of the refusal
// or of the end. It calls onWait if no place is free.
func (t *task) admit(ctx context.Context, failures int, onWait func(), connect connection) Fault {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	work := t.work()
	work.End = func() { cancel(gate.ErrGaveWay) }

	p := &place{holder: access.Stored(work.Holder).Holder(work.Room, netip.Addr{}), failures: failures, displace: work.End}
	p.holder.Identity = work.Room
	release := sync.OnceFunc(func() { t.s.places.release(p) })
	defer release()
	err := t.s.places.take(ctx, p, onWait)
	t.waiting.Store(false)
	if err != nil {
		return Fault{Cause: causeOverloaded}
	}

	pass, err := t.s.cfg.Gate.AdmitWork(ctx, work)
	if err != nil {
		return t.refusalOf(err)
	}
	defer pass.Close()
	fault := connect(ctx, pass.Labels, func() {
		release()
		pass.Started()
	})
	if errors.Is(context.Cause(ctx), gate.ErrGaveWay) {
		return Fault{Cause: causeOverloaded}
	}
	return fault
}

// work describes the task to the gate.
func (t *task) work() gate.Work {
	r := t.record
	w := gate.Work{Room: r.id.Room, Publication: r.id.Name, Action: auth.Publish, Holder: r.Holder, Size: otherSize}
	if r.id.Kind == Destination {
		w.Publication, w.Action = r.Publication, auth.Subscribe
	}
	if strings.HasPrefix(t.remote.URL.Scheme, "http") {
		w.Size = webRTCSize
	}
	return w
}

// reportWaiting shows that the task waits for a place. That is no event if it is already retrying,
// or each of its attempts would make two.
func (t *task) reportWaiting() {
	if t.status().State != retrying {
		t.report(retrying, causeOverloaded)
	}
	t.waiting.Store(true)
}

// refusalOf returns the cause for an error of the gate or the room.
func (t *task) refusalOf(err error) Fault {
	refusal, _ := t.s.cfg.ProblemOf(err)
	return Fault{Cause: refusal.Name, Detail: refusal.Title}
}
