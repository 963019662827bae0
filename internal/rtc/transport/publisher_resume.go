package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

var (
	errHasData    = errors.New("session: data channels cannot be resumed")
	errOtherCodec = errors.New("session: this version would have chosen another codec")
)

// Resumption describes a publisher of an earlier process.
type Resumption struct {
	State    PublisherState
	Progress Progress
	Cached   Cached
	Reserve  Reserver
}

// resumedLink takes the place of the PeerConnection in a resumed Publisher.
type resumedLink struct {
	conn      *dtls.Conn // exchanges only alerts
	pipe      *mux.Pipe
	rtcp      *rtcpSender
	decrypter *protect.Decrypter
	heard     int64 // Progress.Heard, in Unix nanoseconds
}

// alertObserver passes a resumed publisher's encrypted alerts to its DTLS connection. Other records
// could be forged.
type alertObserver struct {
	*diagnostics
	pipe *mux.Pipe
	from netip.AddrPort
}

// ReceivedDTLS implements mux.Observer.
func (o alertObserver) ReceivedDTLS(b []byte) {
	if alert := inspectRecords(b).alert; alert != nil {
		o.pipe.Push(alert, o.from)
	}
}

// Resume recreates a publisher of an earlier process, which had answered o. Its media waits until Continue.
func (g *PublisherGroup) Resume(o *negotiate.Offer, params PublisherParams, r Resumption) (*Publisher, error) {
	state := &r.State
	if state.HasData {
		return nil, errHasData
	}
	p, plan, err := g.newPublisher(o, params)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(p.in.payloadTypes(), state.PayloadTypes) {
		return nil, errOtherCodec
	}
	p.own = state.Local
	p.remote = state.Remote
	p.handshake.Store(&state.DTLS)
	maps.Copy(p.layers, state.Layers)
	p.media.positions = slices.Clone(r.Progress.Positions)
	p.in.setExtensions(plan.Extensions, plan.TWCC)
	p.in.resume(state)
	isLate := min(time.Since(r.Progress.Heard), time.Since(r.Cached.Read)) > maxBacklog
	if !isLate {
		p.in.earlier = groupBySSRC(r.Cached.Packets)
	}

	pipe := mux.NewPipe(g.cfg.Mux, 1, func(b []byte, _ netip.AddrPort) (int, error) { return p.route.Send(b) })
	p.route = p.newRoute(alertObserver{p.diag, pipe, state.Pair.Remote}, state.SuppressCloseNotify)
	p.route.SkipsBacklog = isLate
	p.resumed, err = g.resumeLink(r, pipe, p.route)
	if err != nil {
		return nil, err
	}
	p.route.Resume(mux.NewGeneration(mux.Credentials(state.Local), mux.Credentials(state.Remote)), state.Pair, r.Progress.Heard)
	p.run(func(ctx context.Context) {
		discardData(ctx, p.resumed.conn)
		if ctx.Err() == nil {
			p.session.End(diagnosis.CausePeerClosed)
		}
	})
	return p, nil
}

// Continue reports a publisher from Resume as connected, and starts to receive its media.
func (p *Publisher) Continue() {
	p.markConnected()
	p.media.start(p.resumed.decrypter)
	p.route.Probe()
}

// isUnheard reports whether the publisher is resumed, and has sent nothing to this process.
func (p *Publisher) isUnheard() bool {
	return p.resumed != nil && p.route.LastReceived().UnixNano() == p.resumed.heard
}

// End sends close_notify to a publisher of an earlier process that is not resumed.
func (g *PublisherGroup) End(r Resumption) error {
	if r.State.SuppressCloseNotify {
		return nil
	}
	pair := r.State.Pair
	pipe := mux.NewPipe(g.cfg.Mux, 1, func(b []byte, _ netip.AddrPort) (int, error) { return g.cfg.Mux.SendFrom(b, pair.Remote, pair.Local) })
	conn, _, err := g.resumeDTLS(r, pipe)
	if err != nil {
		return err
	}
	return conn.Close()
}

func (g *PublisherGroup) resumeLink(r Resumption, pipe *mux.Pipe, route *mux.Route) (_ *resumedLink, err error) {
	conn, number, err := g.resumeDTLS(r, pipe)
	if err != nil {
		return nil, err
	}
	l := &resumedLink{conn: conn, pipe: pipe, heard: r.Progress.Heard.UnixNano()}
	defer func() {
		if err != nil {
			l.close(false)
		}
	}()
	keys, err := extractKeys(conn, r.State.DTLS.Active)
	if err != nil {
		return nil, err
	}
	l.decrypter, err = protect.NewDecrypter(keys.Profile, keys.RemoteKey, keys.RemoteSalt)
	if err != nil {
		return nil, err
	}
	l.decrypter.Resume(r.Progress.Positions)
	cipher, err := protect.NewRTCPCipher(keys.Profile, keys.LocalKey, keys.LocalSalt)
	if err != nil {
		return nil, err
	}
	l.rtcp = &rtcpSender{cipher: cipher, send: route.Send, reserve: r.Reserve}
	return l, l.rtcp.useRange(number)
}

// resumeDTLS reserves a range, and returns its number with a connection whose records are numbered in it.
func (g *PublisherGroup) resumeDTLS(r Resumption, pipe *mux.Pipe) (*dtls.Conn, uint32, error) {
	number, err := r.Reserve(0)
	if err != nil {
		return nil, 0, fmt.Errorf("session: reserve packet numbers: %w", err)
	}
	state, err := editState(r.State.DTLS.State, func(s *resumableState) {
		s.RemoteEpoch = epochEncrypted
		s.SequenceNumber += uint64(number) << 32
	})
	if err != nil {
		return nil, 0, fmt.Errorf("session: resume DTLS: %w", err)
	}
	conn, err := resumeConn(state, pipe, net.UDPAddrFromAddrPort(r.State.Pair.Remote), g.dtls)
	return conn, number, err
}

// close releases the link, after sending close_notify if notifies is set.
func (l *resumedLink) close(notifies bool) {
	if !notifies {
		l.pipe.Mute()
	}
	_ = l.conn.Close() // best effort
}

// resume restores what inbound has learned from packets.
func (in *inbound) resume(state *PublisherState) {
	in.since = state.Epoch
	for _, s := range in.sections {
		for _, l := range s.layers {
			l.earlierSSRC = state.Layers[l.rid]
		}
	}
}
