package session

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// mediaTransport is the media side of a session: a *transport.Publisher, a
// *transport.Viewer, a *proposal or an external. The first two document the methods.
type mediaTransport interface {
	Restart(remote negotiate.Credentials) (local negotiate.Credentials, err error)
	Sweep(now time.Time)
	Diagnose(now time.Time) diagnosis.Cause
	Refine(c diagnosis.Cause, now time.Time) diagnosis.Cause
	Info() transport.Info
	Usage() transport.Usage
	Close()
}

// transportOwner implements transport.Session without adding to the exported methods of Session.
type transportOwner struct{ s *Session }

// Account lets memory.AccountOf find the session's account.
func (o transportOwner) Account() *memory.Account { return memory.AccountOf(o.s.labels.Value) }

func (o transportOwner) Notify(f func()) bool     { return o.s.notify(f) }
func (o transportOwner) Connected(profile string) { o.s.markLive(profile) }
func (o transportOwner) End(c diagnosis.Cause)    { o.s.end(c) }

func (s *Session) peer() transport.Peer {
	return transport.Peer{SessionID: s.publicID, Addr: s.from, Near: s.near}
}

// openViewer creates the transport of a viewer whose SDP negotiation is complete. The caller
// has passed remote to s.setRemoteDescription.
func (t *Table) openViewer(
	s *Session, remote *negotiate.Offer, local negotiate.AnswerConfig, sections []negotiate.ViewerSection, active bool,
	connected func(*egress.Viewer, []negotiate.ViewerSection), data func(*transport.DataChannel),
) *transport.Viewer {
	return t.viewerGroup.Open(transport.ViewerParams{
		Session: transportOwner{s}, Peer: s.peer(),
		Local: local, Remote: s.remoteCredentials(), Fingerprints: remote.Fingerprints, Sections: sections, Active: active,
		Data: data, MaxMessage: remote.MaxMessage(),
		Connected: connected,
	})
}
