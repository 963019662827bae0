package links

import (
	"encoding/binary"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// forwarder sends each packet as it arrives, and answers every NACK for one of the last 1024
// packets, as pion's responder does.
type forwarder struct {
	w       *world
	joined  bool
	history [1024]*rtp.Packet
}

func newForwarder(w *world) server { return &forwarder{w: w} }

func (f *forwarder) advance() {}

func (f *forwarder) join() { f.joined = true }

func (f *forwarder) publish(packets ...*rtp.Packet) {
	if !f.joined {
		return
	}
	for _, p := range packets {
		if p.SSRC == videoSSRC {
			f.history[int(p.SequenceNumber)%len(f.history)] = p
		}
		f.w.sendRTP(must(p.Marshal()))
	}
}

func (f *forwarder) feedback(packets []rtcp.Packet) {
	for _, p := range packets {
		if nack, ok := p.(*rtcp.TransportLayerNack); ok {
			for _, pair := range nack.Nacks {
				for _, seq := range pair.PacketList() {
					f.retransmit(seq)
				}
			}
		}
	}
}

func (f *forwarder) retransmit(seq uint16) {
	p := f.history[int(seq)%len(f.history)]
	if p == nil || p.SequenceNumber != seq {
		return
	}
	rtx := rtp.Packet{Header: p.Header, Payload: append(binary.BigEndian.AppendUint16(nil, seq), p.Payload...)}
	rtx.SSRC, rtx.PayloadType = rtxSSRC, rtxType
	f.w.sendRTP(must(rtx.Marshal()))
}
