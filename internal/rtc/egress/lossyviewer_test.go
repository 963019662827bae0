package egress

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

const (
	videoFEC, fecType        = 0x44444444, 49
	transportID, playoutID   = 3, 5
	lossyTick, lossyPackets  = 20 * time.Millisecond, 3 // each tick has a frame of that many packets, and audio
	lossyVideoRate, lossyRTT = 1_200_000, 200 * time.Millisecond
)

// oneLayer is the Allocator of a source with one layer.
type oneLayer struct{}

func (oneLayer) Ladder(time.Time) ([]adapt.Rung, bool) {
	return []adapt.Rung{{Rate: lossyVideoRate}}, false
}
func (oneLayer) Reconsider() {}

// lossyViewer has negotiated what Chromium does, and reports random loss on a fast, distant link.
// It must run in a synctest bubble.
type lossyViewer struct {
	*Viewer
	t            *testing.T
	client       *fakeClient
	audio, video *track
	loss         float64
	random       *rand.Rand
	arrivals     *twcc.Recorder
	ticks        uint64

	audioSize, videoSize int // of payloads; those of video are up to 300 bytes shorter
	mtu                  int // longer UDP payloads are lost
}

func lossyStreams() []StreamConfig {
	streams := defaultStreams()
	streams[1].FECSSRC, streams[1].FECPayloadType = videoFEC, fecType
	streams[1].Extensions[packet.ExtensionPlayoutDelay] = playoutID
	return streams
}

func startLossyViewer(t *testing.T, loss float64) *lossyViewer {
	t.Helper()
	_, v, client := start(t, gcm, lossyStreams())
	l := &lossyViewer{Viewer: v, t: t, client: client, loss: loss, random: rand.New(rand.NewPCG(1, 2)), arrivals: twcc.NewRecorder(1)}
	l.audioSize, l.videoSize, l.mtu = 90, 1100, maxSegment
	v.Stream("video").Adapt(oneLayer{}, nil)
	l.changeSources()
	return l
}

// changeSources binds new tracks, whose numbers continue those of the old ones.
func (l *lossyViewer) changeSources() {
	l.audio, l.video = newTrack(48000), newTrack(90000)
	l.Stream("audio").Bind(l.audio, redFormat, nil)
	l.Stream("video").Bind(l.video, videoFormat, nil)
}

// play returns all packets that are sent in that time, including the lost ones. It begins with a keyframe.
func (l *lossyViewer) play(length time.Duration) (sent []*rtp.Packet) {
	for tick := range length / lossyTick {
		l.ticks++
		l.writeAudio(l.ticks)
		for i := range uint64(lossyPackets) {
			p := l.video.packet(base+lossyPackets*l.ticks+i, uint32(l.ticks)*1800, strings.Repeat(string(rune('a'+l.random.IntN(26))), l.videoSize-l.random.IntN(300)))
			p.Key, p.Marker = tick == 0 && i == 0, i == lossyPackets-1
			l.Stream("video").Write(p)
		}
		time.Sleep(lossyTick)
		synctest.Wait()
		sent = append(sent, l.receive()...)
		if l.ticks%5 == 0 {
			l.sendFeedback()
		}
	}
	return sent
}

func (l *lossyViewer) writeAudio(tick uint64) {
	payload := fmt.Sprintf("%*s", l.audioSize, fmt.Sprintf("%p %d", l.audio, tick))
	l.Stream("audio").Write(l.audio.packet(base+tick, uint32(tick)*960, payload))
}

func (l *lossyViewer) receive() (sent []*rtp.Packet) {
	for _, d := range l.client.take() {
		if d.rtp == nil {
			continue
		}
		sent = append(sent, d.rtp)
		if number := d.rtp.GetExtension(transportID); number != nil && l.random.Float64() >= l.loss && len(d.ciphertext) <= l.mtu {
			l.arrivals.Record(videoSSRC, binary.BigEndian.Uint16(number), d.at.Sub(l.start).Microseconds())
		}
	}
	return sent
}

func (l *lossyViewer) sendFeedback() {
	report := &rtcp.ReceiverReport{SSRC: 1, Reports: []rtcp.ReceptionReport{
		{SSRC: videoSSRC, LastSenderReport: uint32(rtptime.NTP(time.Now().Add(-lossyRTT)) >> 16)},
	}}
	if err := l.HandleRTCP(l.client.encrypt(append([]rtcp.Packet{report}, l.arrivals.BuildFeedbackPacket()...)...)); err != nil {
		l.t.Fatal(err)
	}
}

// countRedundancy returns how many of the packets are redundant audio, and how many FlexFEC.
func countRedundancy(packets []*rtp.Packet) (red, fec int) {
	for _, p := range packets {
		switch {
		case p.SSRC == videoFEC:
			fec++
		case p.PayloadType == redFormat.REDPayloadType:
			red++
		}
	}
	return red, fec
}
