package fidelity

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/substructs"
	"github.com/datarhei/gosrt/circular"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// srtEncoder is a caller for a network without loss.
type srtEncoder struct {
	*world
	socket   udp.Socket
	to       netip.AddrPort
	peerID   uint32
	sequence circular.Number
	muxer    mpegts.Writer
	muxed    bytes.Buffer
	aac      codecs.MPEG4Audio
}

func (w *world) connectSRT(address string) encoder {
	socket, err := sim.ClientEnv(w.t).ListenUDP("udp", netip.MustParseAddrPort("127.0.0.1:0"))
	w.must(err)
	e := &srtEncoder{world: w, socket: socket, to: netip.MustParseAddrPort(address), sequence: circular.New(1, packet.MAX_SEQUENCENUMBER)}
	h := packet.CIFHandshake{
		IsRequest: true, Version: 4, HandshakeType: packet.HSTYPE_INDUCTION, SRTSocketId: 1,
		InitialPacketSequenceNumber: e.sequence, MaxTransmissionUnitSize: 1500, MaxFlowWindowSize: 8192,
	}
	h.PeerIP.FromNetAddr(net.UDPAddrFromAddrPort(e.to))
	h.SynCookie = e.exchange(h).SynCookie
	h.Version, h.HandshakeType, h.HasHS, h.HasSID, h.StreamId = 5, packet.HSTYPE_CONCLUSION, true, true, "publish:demo"
	h.SRTHS = &packet.CIFHandshakeExtension{SRTVersion: 0x010500, SRTFlags: packet.CIFHandshakeExtensionFlags{
		TSBPDSND: true, TSBPDRCV: true, CRYPT: true, TLPKTDROP: true, PERIODICNAK: true, REXMITFLG: true,
	}}
	e.peerID = e.exchange(h).SRTSocketId

	e.muxer.W = &e.muxed
	byName := map[string]codecs.Codec{
		frames.H264: &codecs.H264{}, frames.H265: &codecs.H265{}, frames.AAC: &e.aac,
		frames.Opus: &codecs.Opus{Desc: &substructs.OpusAudioDescriptor{ChannelConfigCode: 2}},
	}
	for _, name := range w.codec {
		if name != "" {
			e.muxer.Tracks = append(e.muxer.Tracks, &mpegts.Track{Codec: byName[name]})
		}
	}
	w.must(e.muxer.Initialize())
	return e
}

func controlPacket(controlType packet.CtrlType) packet.Packet {
	p := packet.NewPacket(nil)
	p.Header().IsControlPacket, p.Header().ControlType = true, controlType
	return p
}

func (e *srtEncoder) exchange(request packet.CIFHandshake) (response packet.CIFHandshake) {
	p, b := controlPacket(packet.CTRLTYPE_HANDSHAKE), make([]byte, 1500)
	e.must(p.MarshalCIF(&request))
	e.write(p)
	e.must(e.socket.SetReadDeadline(time.Now().Add(5 * time.Second)))
	n, from, err := e.socket.ReadFrom(b)
	e.must(err)
	p, err = packet.NewPacketFromData(from, b[:n])
	e.must(err)
	e.must(p.UnmarshalCIF(&response))
	if response.HandshakeType != request.HandshakeType {
		e.t.Fatalf("got the handshake %v, want %v", response.HandshakeType, request.HandshakeType)
	}
	return response
}

func (e *srtEncoder) write(p packet.Packet) {
	defer p.Decommission()
	var b bytes.Buffer
	p.Header().DestinationSocketId = e.peerID
	e.must(p.Marshal(&b))
	_, err := e.socket.WriteToUDPAddrPort(b.Bytes(), e.to)
	e.must(err)
}

func (e *srtEncoder) send(f *frame) {
	e.muxed.Reset()
	track, pts, dts := e.muxer.Tracks[f.kind], e.timestamp(f, f.pts, 90000, 33), e.timestamp(f, f.dts, 90000, 33)
	switch e.codec[f.kind] {
	case frames.H264:
		e.must(e.muxer.WriteH264(track, pts, dts, f.units))
	case frames.H265:
		e.must(e.muxer.WriteH265(track, pts, dts, f.units))
	case frames.AAC:
		e.must(e.aac.Unmarshal(aac.Format{Rate: f.rate, Channels: 2}.Config()))
		e.must(e.muxer.WriteMPEG4Audio(track, pts, f.units))
	default:
		e.must(e.muxer.WriteOpus(track, pts, f.units))
	}
	for payload := range slices.Chunk(e.muxed.Bytes(), 7*ts.PacketSize) {
		p := packet.NewPacket(nil)
		p.SetData(payload)
		p.Header().PacketSequenceNumber, e.sequence = e.sequence, e.sequence.Inc()
		if !e.loses(f) {
			e.write(p)
		}
	}
}

func (e *srtEncoder) close() {
	p := controlPacket(packet.CTRLTYPE_SHUTDOWN)
	e.must(p.MarshalCIF(&packet.CIFShutdown{}))
	e.write(p)
	_ = e.socket.Close()
}
