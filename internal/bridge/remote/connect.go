package remote

import (
	"cmp"
	"context"
	"strings"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/internal/bridge/restream"
	"github.com/sluicemedia/sluice/internal/bridge/rtc"
	"github.com/sluicemedia/sluice/internal/bridge/rtsp"
	"github.com/sluicemedia/sluice/session"
)

// pull runs one connection of a source, and returns the cause of its end.
func (t *task) pull(ctx context.Context) (cause string) {
	cfg, id := &t.s.cfg, t.record.id
	open, labels := rtc.Pull, session.Labels{Room: id.Room, Publication: id.Name}
	if strings.HasPrefix(t.remote.URL.Scheme, bridge.RTSP) {
		open, labels.Protocol = rtsp.Pull, bridge.RTSP
	}
	t.report(connecting, "")
	setup, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	reader, err := open(setup, cfg.Dialer, t.remote)
	if err != nil {
		return t.causeOf(err)
	}
	ended, err := cfg.Ingest(ctx, labels, reader, func() { t.report(live, "") })
	if err != nil {
		refusal, _ := cfg.ProblemOf(err)
		return refusal.Name
	}
	return string(cmp.Or(ended, session.CausePeerClosed))
}

// push is like pull for a destination. It returns "" if there is nothing to send.
func (t *task) push(ctx context.Context) (cause string) {
	if err := t.s.cfg.Pusher.Push(ctx, t.record.id.Room, t.record.Publication, t.remote, t.report); err != nil {
		return t.causeOf(err)
	}
	return ""
}

// causeOf logs the error of an adapter, which contains no secret, and returns its cause.
func (t *task) causeOf(err error) string {
	t.s.cfg.Log.Debug("connection to another server failed", "room", t.record.id.Room, "target", t.record.Target, "err", err)
	return restream.CauseOf(err)
}
