package transport

import (
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// PublisherState is what another process needs, besides the offer, to continue a publisher's session.
// It includes the keys, and is stored as JSON.
type PublisherState struct {
	Local  negotiate.Credentials `json:"local"`
	Remote negotiate.Credentials `json:"remote"`
	Pair   mux.Pair              `json:"pair"`
	DTLS   DTLSState             `json:"dtls"`
	// PayloadTypes has that of each section's codec. Another release might choose differently.
	PayloadTypes []int `json:"payload_types"`
	// Layers has the SSRC of each rid, which only the first packets of a stream carry.
	Layers map[string]uint32 `json:"layers,omitempty"`
	// Epoch is the origin of the times in transport-wide feedback.
	Epoch               time.Time `json:"epoch"`
	SuppressCloseNotify bool      `json:"suppress_close_notify,omitempty"`
	// HasData is set if the session has data channels. It can then only be ended.
	HasData bool `json:"has_data,omitempty"`
}

// DTLSState describes a DTLS connection at the end of its handshake.
type DTLSState struct {
	State  []byte `json:"state"`  // from dtls.State.MarshalBinary
	Active bool   `json:"active"` // the gateway is the client
}

// Progress is the part of a publisher's state that changes with each packet.
type Progress struct {
	Heard     time.Time          `json:"heard"` // when the last datagram arrived
	Positions []protect.Position `json:"positions"`
}

// State returns the publisher's state. ok is false unless it is connected by UDP and has
// PublisherParams.Changed.
func (p *Publisher) State() (s PublisherState, ok bool) {
	pair, isUDP := p.route.Pair()
	handshake := p.handshake.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.up || !isUDP || handshake == nil {
		return s, false
	}
	return PublisherState{
		Local: p.own, Remote: p.remote, Pair: pair, DTLS: *handshake, PayloadTypes: p.in.payloadTypes(), Layers: maps.Clone(p.layers),
		Epoch: p.in.since, SuppressCloseNotify: p.route.SuppressCloseNotify, HasData: p.channels != nil,
	}, true
}

// Progress returns the publisher's progress. The positions are up to a second old, and final after Close.
func (p *Publisher) Progress() Progress {
	p.media.mu.Lock()
	defer p.media.mu.Unlock()
	return Progress{Heard: p.route.LastReceived(), Positions: slices.Clone(p.media.positions)}
}

// noteLayer remembers the SSRC of a simulcast layer.
func (p *Publisher) noteLayer(t *IncomingTrack) {
	if t.RID == "" {
		return
	}
	p.mu.Lock()
	p.layers[t.RID] = t.SSRC
	p.mu.Unlock()
	p.noteChange()
}

func (p *Publisher) noteChange() {
	if p.onChange != nil {
		p.onChange()
	}
}

func (in *inbound) payloadTypes() (list []int) {
	for _, s := range in.sections {
		list = append(list, int(s.codec.PayloadType))
	}
	return list
}
