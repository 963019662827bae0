package transport

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// PublisherGroup creates publishers and holds the state that they share.
type PublisherGroup struct {
	cfg       Config
	logs      pionLogs
	udp       *peerMux
	peerCert  webrtc.Certificate
	connField connField
	dtls      dtlsOptions // of resumed publishers
}

// NewPublisherGroup returns a group and starts pion's goroutine that reads
// cfg.Mux.Publishers. There can be only one group per Mux.
func NewPublisherGroup(cfg Config) (*PublisherGroup, error) {
	g := &PublisherGroup{cfg: cfg, logs: pionLogs{cfg.Log}, dtls: newDTLSOptions(cfg.Certificate, cfg.Log)}
	var err error
	g.connField, err = findConnField()
	if err != nil {
		return nil, err
	}
	g.peerCert, err = peerCertificate(cfg.Certificate)
	if err != nil {
		return nil, err
	}
	g.udp, err = newPeerMux(cfg.Mux.Publishers, g.logs)
	return g, err
}

// PublisherParams holds a publisher's session and callbacks. The callbacks are called
// through Session.Notify.
type PublisherParams struct {
	Session   Session
	Peer      Peer
	Connected func() error         // called when DTLS completes; an error ends the session
	Track     func(*IncomingTrack) // called for each new stream
	// Data, if not nil, serves a data channel on its own goroutine. The offer must then
	// have accepted data channels.
	Data func(*DataChannel)
	// Changed, if not nil, is called directly when the result of Publisher.State changes other than by
	// Restart. It must not block.
	Changed func()
}

// Open answers a publisher's offer and starts accepting its connectivity checks. It returns
// a *negotiate.OfferError if the offer is unacceptable.
func (g *PublisherGroup) Open(o *negotiate.Offer, params PublisherParams) (p *Publisher, answer []byte, err error) {
	p, plan, err := g.newPublisher(o, params)
	if err != nil {
		return nil, nil, err
	}
	p.route = p.newRoute(p.diag, o.HangsOnCloseNotify) // pion may report states before the answer exists
	if err := p.offer.UnmarshalString(plan.Offer); err != nil {
		return nil, nil, fmt.Errorf("session: read own offer: %w", err)
	}
	p.pc, err = g.newPeer(plan)
	if err != nil {
		return nil, nil, err
	}
	p.pc.OnConnectionStateChange(p.handleState)
	p.pc.OnICEConnectionStateChange(func(webrtc.ICEConnectionState) {
		select {
		case p.nominated <- struct{}{}:
		default:
		}
	})
	answer, err = p.answer(o, plan)
	if err != nil {
		// The session is not registered yet, so it must not be notified.
		p.pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {})
		_ = p.pc.GracefulClose() // nothing was sent yet
		return nil, nil, err
	}
	p.run(p.runData)
	return p, answer, nil
}

// newPublisher returns a publisher that has neither a route nor a connection.
func (g *PublisherGroup) newPublisher(o *negotiate.Offer, params PublisherParams) (*Publisher, *negotiate.IngestPlan, error) {
	plan, err := o.PlanIngest()
	if err != nil {
		return nil, nil, err
	}
	p := &Publisher{
		group: g, session: params.Session, peer: params.Peer, created: time.Now(),
		onConnected: params.Connected, onTrack: params.Track, onChange: params.Changed,
		fingerprints: o.Fingerprints,
		remote:       negotiate.Credentials{UFrag: o.UFrag, Pwd: o.Pwd},
		diag:         &diagnostics{},
		ssrc:         randomSSRC(),
		channels:     newChannelSet(params.Session, params.Data, o.MaxMessage()),
		dtls:         make(chan net.Conn, 1),
		nominated:    make(chan struct{}, 1),
		layers:       make(map[string]uint32),
	}
	p.in = newInbound(p, sectionsOf(o.WithoutData(), plan))
	p.media = newMediaReceiver(p.in, p.ssrc, func() { p.session.End(diagnosis.CauseTooMany) })
	return p, plan, nil
}

func (p *Publisher) newRoute(o mux.Observer, suppressCloseNotify bool) *mux.Route {
	r := mux.NewRoute(p.group.cfg.Mux, o, p.media)
	r.SuppressCloseNotify = suppressCloseNotify
	r.OnMove = p.onChange
	return r
}

// run starts the goroutines that receive media and read the DTLS connection.
func (p *Publisher) run(readDTLS func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // it belongs to no request; Close cancels it
	p.stopData = cancel
	p.wg.Go(p.media.run)
	p.wg.Go(func() { readDTLS(ctx) })
}

// Close releases the shared state. All publishers must have been closed.
func (g *PublisherGroup) Close() error {
	if err := g.udp.Close(); err != nil {
		return fmt.Errorf("session: close the publishers' mux: %w", err)
	}
	return nil
}

// sectionsOf returns the inbound sections for an offer and its plan.
func sectionsOf(o *negotiate.Offer, plan *negotiate.IngestPlan) []*inboundSection {
	sections := make([]*inboundSection, len(plan.Codecs))
	for i, c := range plan.Codecs {
		s := &inboundSection{
			kind:           negotiate.MediaKind(c.RTPCodecCapability),
			codec:          c,
			redPayloadType: c.REDPayloadType(),
			extensions:     make(map[uint8]packet.ExtensionKind),
		}
		// SSRCs announced together with rids are ignored; the rid identifies the layer
		// (RFC 8853 section 5.5).
		for _, rid := range o.Sections[i].RIDs() {
			s.layers = append(s.layers, &inboundLayer{rid: rid})
		}
		if s.layers == nil {
			ssrc, rtx := o.Sections[i].SSRCs()
			s.layers = []*inboundLayer{{ssrc: ssrc, rtxSSRC: rtx}}
		}
		sections[i] = s
	}
	return sections
}
