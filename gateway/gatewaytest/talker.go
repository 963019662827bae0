package gatewaytest

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whip"
)

const (
	speechLevel  = 20  // -dBov (RFC 6464)
	silenceLevel = 127 // the lowest level
	opusSilence  = "\xf8\xff\xfe"
)

// Talk is the pre-encoded media that a Talker sends in a loop.
type Talk struct {
	Video       [][]byte // VP8, beginning with a keyframe
	FrameLength time.Duration
	Speech      [][]byte // Opus in frames of 20 ms
}

// Talker is a pion publisher that takes part in a call. Like a browser, it sends audio
// all the time, with its level in a header extension. It is silent until told to speak.
type Talker struct {
	conn        *publisherConn
	session     *whip.ClientSession
	speaking    atomic.Bool
	spoken      atomic.Int64
	keyframeDue atomic.Bool
}

// PublishTalk starts a Talker at a WHIP URL. It runs until Close or the end of the test.
func PublishTalk(t testing.TB, url string, way Way, talk Talk) *Talker {
	t.Helper()
	list := slices.DeleteFunc(Codecs(), func(c Codec) bool { return c.Name != "VP8" && c.Name != "opus" })
	video, audio := list[0], list[1]
	video.FrameLength = talk.FrameLength
	api := newAPIWith(t, list, way.Tune, func(m *webrtc.MediaEngine, r *interceptor.Registry) error {
		if err := m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: sdp.AudioLevelURI}, audio.Kind); err != nil {
			return err
		}
		return webrtc.ConfigureRTCPReports(r)
	})
	p := &Talker{conn: newPublisherConnWith(t, way, api)}
	t.Cleanup(func() { p.Close(t) })
	next := 0
	sender := p.conn.addTrack(t, video, func(int) []byte {
		if p.keyframeDue.Swap(false) {
			next = 0
		}
		frame := talk.Video[next]
		next = (next + 1) % len(talk.Video)
		return frame
	})
	p.conn.onKeyframeRequest(sender, func() { p.keyframeDue.Store(true) })
	p.addAudio(t, audio, talk.Speech)
	p.session = p.conn.publish(t, url)
	return p
}

func (p *Talker) addAudio(t testing.TB, codec Codec, speech [][]byte) {
	t.Helper()
	track, err := webrtc.NewTrackLocalStaticRTP(codec.Parameters.RTPCodecCapability, "audio", "test")
	if err != nil {
		t.Fatal(err)
	}
	sender, err := p.conn.pc.AddTrack(track)
	if err != nil {
		t.Fatal(err)
	}
	p.conn.running.Go(func() { drain(sender.Read) })
	var extension uint8
	p.conn.every(codec.FrameLength, func(n int) bool {
		if n == 0 {
			extension = extensionIDs(sender)[sdp.AudioLevelURI]
		}
		packet := rtp.Packet{
			Version: 2, SequenceNumber: uint16(n), Timestamp: uint32(n * 960),
			Payload: []byte(opusSilence),
		}
		level := byte(silenceLevel)
		if p.speaking.Load() {
			packet.Payload, level = speech[n%len(speech)], speechLevel
			p.spoken.Add(int64(len(packet.Payload)))
		}
		return p.conn.check(packet.SetExtension(extension, []byte{level})) && p.conn.check(track.WriteRTP(&packet))
	})
}

// SetSpeaking starts or stops the speech.
func (p *Talker) SetSpeaking(on bool) { p.speaking.Store(on) }

// Spoken returns the number of payload bytes of speech sent so far.
func (p *Talker) Spoken() int { return int(p.spoken.Load()) }

// Close sends DELETE and then closes the connection.
func (p *Talker) Close(t testing.TB) {
	t.Helper()
	p.conn.close(t, p.session)
	p.session = nil
}
