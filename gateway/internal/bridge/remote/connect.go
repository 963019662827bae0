package remote

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtc"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtsp"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

// attempt connects once, and returns the cause of the end. There is none if a destination has
// nothing to send.
func (t *task) attempt(ctx context.Context, failures int) Fault {
	if t.record.id.Kind == Source {
		t.report(connecting, "")
		return t.admit(ctx, failures, t.reportWaiting, t.pull)
	}
	if err := t.s.cfg.Pusher.AwaitPublisher(ctx, t.record.id.Room, t.record.Publication, &t.handover, t.report); err != nil {
		return t.failure(err)
	}
	return t.admit(ctx, failures, t.reportWaiting, t.push)
}

func (t *task) isRTSP() bool { return strings.HasPrefix(t.remote.URL.Scheme, bridge.RTSP) }

// open connects to a source. ctx limits only the setup.
func (t *task) open(ctx context.Context, prefersUDP bool) (bridge.Reader, error) {
	pull := rtc.Pull
	if prefersUDP {
		pull = rtsp.PullUDP
	} else if t.isRTSP() {
		pull = rtsp.Pull
	}
	return pull(ctx, dial.Pinned(t.s.cfg.Dialer, t.remote.Fingerprint), t.remote)
}

// pull is the connection of a source.
func (t *task) pull(ctx context.Context, labels session.Labels, started func()) Fault {
	if t.isRTSP() {
		labels.Protocol = bridge.RTSP
	}
	setup, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	prefersUDP := t.transport.prefersUDP()
	reader, err := t.open(setup, prefersUDP)
	t.logins.record(err)
	if err != nil {
		return t.failure(err)
	}
	if t.logins.device != nil {
		t.running.Go(func() { t.s.storeProof(ctx, t.record) })
	}
	started = sync.OnceFunc(started)
	ended, err := t.s.cfg.Ingest(ctx, labels, reader, func(s ingest.SourceStatus) {
		state := connecting
		if s.OnAir {
			state = live
			started()
		}
		t.reportFault(state, sourceFault(s))
	})
	if err != nil {
		return t.refusalOf(err)
	}
	t.transport.record(prefersUDP, errors.Is(ended.Err, rtsp.ErrNoMedia))
	ended.Cause = cmp.Or(ended.Cause, diagnosis.CausePeerClosed)
	return sourceFault(ended)
}

// push is the connection of a destination.
func (t *task) push(ctx context.Context, labels session.Labels, started func()) Fault {
	report := func(state, cause string) {
		t.reportFault(state, Fault{Cause: cause, Detail: restream.DetailOf(cause)})
		if state != connecting {
			started()
		}
	}
	to := t.remote
	to.Account = memory.AccountOf(labels.Value)
	if err := t.s.cfg.Pusher.Push(ctx, t.record.id.Room, t.record.Publication, to, &t.handover, report); err != nil {
		return t.failure(err)
	}
	return Fault{}
}

// failure logs the error of an adapter with its addresses, and describes it. It notes a Retry-After.
func (t *task) failure(err error) Fault {
	t.s.cfg.Log.Debug("connection to another server failed", "room", t.record.id.Room, "target", t.record.Target, "err", err)
	fault := faultOf(err)
	if response, ok := errors.AsType[*whipclient.ResponseError](err); ok {
		t.refusal = refusal{fault, time.Now().Add(response.RetryAfter)}
	}
	return fault
}
