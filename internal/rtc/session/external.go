package session

import (
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// ExternalSetup describes a session whose media the caller carries by another protocol
// than WebRTC. The rules of PublisherSetup apply to its callbacks.
type ExternalSetup struct {
	ID        string // from Table.NewID; generated if empty
	Role      Role
	Labels    Labels
	Remote    netip.Addr
	Transport string        // TransportTCP or TransportUDP
	Bytes     func() uint64 // see Usage.Bytes; any goroutine may call it at any time
	Closed    func(diagnosis.Cause)
	Diagnose  func(now time.Time) diagnosis.Cause // see PublisherSetup.Diagnose
}

// OpenExternal opens a session that is connected from the start and has no timeouts. It
// returns ErrClosed if the Table is closing and ErrTooMany if it is full. The Closed
// callback may run before OpenExternal returns.
func (t *Table) OpenExternal(setup ExternalSetup) (*Session, error) {
	s := t.newSession(setup.ID, setup.Role, setup.Labels, setup.Closed)
	s.from, s.diagnose = setup.Remote, setup.Diagnose
	if err := t.add(s, external{setup.Transport, setup.Bytes}, nil); err != nil {
		return nil, err
	}
	s.markLive("")
	return s, nil
}

// external is the mediaTransport of a session from OpenExternal.
type external struct {
	name  string
	bytes func() uint64
}

func (external) Restart(negotiate.Credentials) (negotiate.Credentials, error) {
	return negotiate.Credentials{}, ErrNotFound // there is no ICE session
}

func (external) Sweep(time.Time)                                       {}
func (external) Diagnose(time.Time) diagnosis.Cause                    { return "" }
func (external) Refine(c diagnosis.Cause, _ time.Time) diagnosis.Cause { return c }
func (e external) Info() transport.Info                                { return transport.Info{Transport: e.name} }
func (external) Close()                                                {}

func (e external) Usage() transport.Usage {
	return transport.Usage{Transport: e.name, Bytes: e.bytes()}
}
