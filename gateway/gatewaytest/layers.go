package gatewaytest

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

const (
	uriMID = "urn:ietf:params:rtp-hdrext:sdes:mid"
	uriRID = "urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id"
	// ridPackets is how many packets of a layer carry its MID and RID. Real publishers
	// also stop sending them once the receiver must have seen them.
	ridPackets = 10
)

// Layer is one encoding of a LayerPublisher.
type Layer struct {
	RID           string
	Width, Height int

	track    *webrtc.TrackLocalStaticRTP
	paused   atomic.Bool
	keyframe atomic.Bool // the next frame is a keyframe
	requests atomic.Int64
}

// LayerPublisher sends simulcast VP8, whose layers are identified only by the header
// extensions of their first packets. LayerOf reads a frame's layer. After the first
// frame, a layer sends a keyframe only on request.
type LayerPublisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession

	layers []*Layer
	sender *webrtc.RTPSender
	conn   *publisherConn
}

// PublishLayers starts a publisher that runs until Close or the end of the test.
func PublishLayers(t testing.TB, base, room string, layers ...*Layer) *LayerPublisher {
	t.Helper()
	vp8 := vp8Codec()
	conn := newPublisherConn(t, Way{}, []Codec{vp8})
	p := &LayerPublisher{PC: conn.pc, layers: layers, conn: conn}
	t.Cleanup(func() { p.Close(t) })
	var err error
	for i, l := range layers {
		l.track, err = webrtc.NewTrackLocalStaticRTP(vp8.Parameters.RTPCodecCapability, "video", "test", webrtc.WithRTPStreamID(l.RID))
		if err == nil && i == 0 {
			p.sender, err = p.PC.AddTrack(l.track)
		} else if err == nil {
			err = p.sender.AddEncoding(l.track)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p.Session = conn.publish(t, base+"/whip/"+room)
	for _, l := range layers {
		conn.running.Go(func() { p.listen(l) })
	}
	p.startSending()
	return p
}

func vp8Codec() Codec {
	for _, c := range Codecs() {
		if c.Name == "VP8" {
			return c
		}
	}
	panic("gatewaytest: no VP8")
}

// Pause stops a layer, as a browser does when its CPU is too slow.
func (p *LayerPublisher) Pause(rid string) { p.layer(rid).paused.Store(true) }

// Resume restarts a paused layer with a keyframe.
func (p *LayerPublisher) Resume(rid string) {
	p.layer(rid).keyframe.Store(true)
	p.layer(rid).paused.Store(false)
}

// Requests returns the number of keyframe requests for a layer.
func (p *LayerPublisher) Requests(rid string) int { return int(p.layer(rid).requests.Load()) }

func (p *LayerPublisher) layer(rid string) *Layer {
	for _, l := range p.layers {
		if l.RID == rid {
			return l
		}
	}
	panic("gatewaytest: no layer " + rid)
}

// listen handles the keyframe requests for a layer.
func (p *LayerPublisher) listen(l *Layer) {
	for {
		packets, _, err := p.sender.ReadSimulcastRTCP(l.RID)
		if err != nil {
			return
		}
		for _, packet := range packets {
			if _, ok := packet.(*rtcp.PictureLossIndication); ok {
				l.requests.Add(1)
				l.keyframe.Store(true)
			}
		}
	}
}

// startSending sends a frame on every layer 30 times a second. The answer must have
// been applied.
func (p *LayerPublisher) startSending() {
	extensions := extensionIDs(p.sender)
	packetizers := make([]rtp.Packetizer, len(p.layers))
	for i := range p.layers {
		// Give each layer an unrelated picture ID.
		payloader := &codecs.VP8Payloader{EnablePictureID: true}
		for range 200 * (len(p.layers) - i) {
			payloader.Payload(1200, []byte{1})
		}
		packetizers[i] = rtp.NewPacketizer(1200, 0, 0, payloader, rtp.NewRandomSequencer(), 90000)
	}
	sent := make([]int, len(p.layers))
	p.conn.every(time.Second/30, func(n int) bool {
		for i, l := range p.layers {
			if l.paused.Load() {
				packetizers[i].SkipSamples(3000)
				continue
			}
			key := l.keyframe.Swap(false) || n == 0
			for _, packet := range packetizers[i].Packetize(layerFrame(n, i, key, l), 3000) {
				if sent[i] < ridPackets {
					p.conn.check(packet.SetExtension(extensions[uriMID], []byte("0")))
					p.conn.check(packet.SetExtension(extensions[uriRID], []byte(l.RID)))
				}
				sent[i]++
				p.conn.check(l.track.WriteRTP(packet))
			}
		}
		return true
	})
}

// extensionIDs returns the negotiated header extension IDs by URI.
func extensionIDs(sender *webrtc.RTPSender) map[string]uint8 {
	ids := map[string]uint8{}
	for _, e := range sender.GetParameters().HeaderExtensions {
		ids[e.URI] = uint8(e.ID)
	}
	return ids
}

// Close sends DELETE and then closes the connection.
func (p *LayerPublisher) Close(t testing.TB) {
	t.Helper()
	p.conn.close(t, p.Session)
	p.Session = nil
}

// layerFrame returns frame n of layer i. Its size grows with the layer's width.
func layerFrame(n, i int, key bool, l *Layer) []byte {
	size := l.Width / 2
	if key {
		size = 3 * l.Width
	}
	b := filler(n*16+i, size)
	if !key {
		b[0] |= 1
		return b
	}
	b[0] &^= 1
	copy(b[3:], []byte{0x9d, 0x01, 0x2a})
	binary.LittleEndian.PutUint16(b[6:], uint16(l.Width))
	binary.LittleEndian.PutUint16(b[8:], uint16(l.Height))
	return b
}

// Numbered appends the frame number and layer that LayerOf reads to an encoded frame.
func Numbered(frame []byte, n, layer int) []byte {
	return append(frame, filler(n*16+layer, frameNumberLen)...)
}

// LayerOf returns the frame number and layer in the last packet of a frame. Layers are
// numbered in the order given to PublishLayers.
func LayerOf(p *rtp.Packet) (frame, layer int) {
	n := FrameNumber(p.Payload)
	return n >> 4, n & 15
}

// PacketViewer is a viewer that delivers every video RTP packet in order of arrival.
type PacketViewer struct {
	PC      *webrtc.PeerConnection
	Session *whep.ClientSession
	Packets chan *rtp.Packet

	reading sync.WaitGroup
}

// ViewPackets starts a PacketViewer that runs until the test ends.
func ViewPackets(t testing.TB, base, room string, list ...Codec) *PacketViewer {
	t.Helper()
	pc := Way{}.newPeer(t, newAPI(t, list, nil))
	v := &PacketViewer{PC: pc, Packets: make(chan *rtp.Packet, 1<<16)}
	t.Cleanup(func() { v.Close(t) })
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		v.reading.Go(func() { drain(receiver.Read) })
		v.reading.Go(func() {
			for {
				p, _, err := track.ReadRTP()
				if err != nil {
					return
				}
				select {
				case v.Packets <- p:
				default: // the test has stopped reading
				}
			}
		})
	})
	v.Session = Way{}.play(t, base+"/whep/"+room, pc, webrtc.RTPCodecTypeVideo)
	return v
}

// Close ends the session.
func (v *PacketViewer) Close(t testing.TB) {
	t.Helper()
	closeSession(t, v.Session, v.PC)
	v.Session = nil
	v.reading.Wait()
}
