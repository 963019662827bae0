//go:build e2e && linux && !race

package greedy_test

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	frameInterval = 40 * time.Millisecond
	// idleInterval is the time between the frames of a greedy publisher that is not growing.
	idleInterval = 200 * time.Millisecond
	maxPayload   = 1180 // bytes in an RTP packet
)

// frame is a frame of H264, which is sent together with one of Opus.
type frame struct {
	at         time.Duration
	key        bool
	units      [][]byte
	audio      []byte
	annexB     bool // the RTMP client cannot read it, and so puts no parameter sets in a sequence header, which is limited
	unfinished bool // the end of the video is withheld, and nothing follows
}

// stream is the sending side of a publication.
type stream interface {
	write(frame) error
}

// video is a keyframe and the frames after it, as NAL units.
type video [][][]byte

func fakeVideo() video { return split(recordingtest.FakeVideo("H264", recordingtest.Small)) }

// realVideo can be decoded, and is large enough for a rung.
func realVideo(t *testing.T) video {
	t.Helper()
	return split(recordingtest.Video(t, "H264", recordingtest.Picture{Width: 640, Height: 360, Kbps: 300}))
}

func split(clip *recordingtest.Clip) (v video) {
	for _, data := range clip.Frames {
		var units h264.AnnexB
		if err := units.Unmarshal(data); err != nil {
			panic(err)
		}
		v = append(v, units)
	}
	return v
}

// padding is created on demand, because the node would otherwise have it too.
var padding = sync.OnceValue(func() []byte { return bytes.Repeat([]byte{0xaa}, 8<<20) })

// frame returns frame n after the keyframe, with extra bytes after its last slice, which
// decoders ignore. The video and the audio end in the number, for gatewaytest.FrameNumber.
func (v video) frame(n, extra, number int, at time.Duration) frame {
	tail := []byte{0x80, 0x80, byte(number>>14) | 0x80, byte(number>>7) | 0x80, byte(number) | 0x80}
	units := slices.Clone(v[n])
	units[len(units)-1] = slices.Concat(units[len(units)-1], padding()[:extra], tail)
	return frame{at: at, key: n == 0, units: units, audio: append([]byte{0xfc}, tail...)}
}

// withLargeFormat returns a keyframe with 60 further parameter sets of 2 KB. The last depends on a number.
func (f frame) withLargeFormat(number int) frame {
	// A baseline SPS of 320x240 and a PPS, as the bits before and after their IDs (H.264 section 7.3.2).
	kinds := [][2]string{{"01100111" + "01000010" + "11000000" + "00011110", "1" + "011" + "010" + "0" + "000010100" + "0001111" + "11001"}, {"01101000", "1" + "00111000111" + "1001"}}
	var sets [][]byte
	for _, kind := range kinds {
		for id := 1; id <= 30; id++ {
			code := strconv.FormatInt(int64(id+1), 2)
			bits := kind[0] + strings.Repeat("0", len(code)-1) + code + kind[1]
			set := make([]byte, (len(bits)+7)/8)
			for i := range len(bits) {
				set[i/8] |= (bits[i] - '0') << (7 - i%8)
			}
			sets = append(sets, append(set, padding()[:2000]...))
		}
	}
	sets[len(sets)-1] = strconv.AppendInt(sets[len(sets)-1], int64(number), 10)
	f.units = slices.Insert(f.units, len(f.units)-1, sets...)
	f.annexB = true
	return f
}

// lengthPrefixed returns the video as bridge.Frame has it, unless f.annexB is set.
func (f frame) lengthPrefixed() (data []byte) {
	for _, unit := range f.units {
		prefix := uint32(len(unit))
		if f.annexB {
			prefix = 1
		}
		data = append(binary.BigEndian.AppendUint32(data, prefix), unit...)
	}
	return data
}

// feed sends a greedy publisher's frames, until the caller leaves or the node ends the stream.
func (c *caller) feed(s stream) {
	if c.stage == admitted {
		return
	}
	c.busy.Add(1)
	c.running.Go(func() {
		p := greedyPublisher{caller: c, stream: s}
		ok := p.idle(c.growing) && p.grow()
		c.busy.Add(-1)
		if ok && c.stage != stalled {
			p.idle(nil)
		}
	})
}

// greedyPublisher is one stream of a caller. Its methods report whether the stream continues.
type greedyPublisher struct {
	*caller
	stream stream
	at     time.Duration
	number int // of the last frame; 0 before the growth
}

// idle sends small frames in real time, until the channel is closed. After growing, it sends no
// keyframe, which would release the node's cache.
func (p *greedyPublisher) idle(until <-chan struct{}) bool {
	for n := 0; ; n++ {
		index := n % 3
		if until == nil {
			index = 1
			p.number++
		}
		p.at += idleInterval
		if p.stream.write(p.video.frame(index, 0, p.number, p.at)) != nil || retry.Sleep(p.ctx, idleInterval) != nil {
			return false
		}
		select {
		case <-until:
			return true
		default:
		}
	}
}

func (p *greedyPublisher) grow() bool {
	frames, extra := p.size.frames, p.size.frameBytes
	if p.stage == stalled && p.size != fast { // all in one frame
		frames, extra = 1, min(frames*extra, fewLarge.frameBytes)
	}
	for n := range frames {
		p.at += frameInterval
		p.number++
		f := p.video.frame(n%len(p.video), extra, p.number, p.at)
		if p.size.newFormats {
			time.Sleep(frameInterval)
			f = p.video.frame(0, extra, p.number, p.at).withLargeFormat(p.number)
		}
		isLast := n == frames-1 || p.growth.Err() != nil
		f.unfinished = isLast && p.stage == stalled
		if err := p.stream.write(f); err != nil || isLast {
			return err == nil
		}
	}
	return true
}

const audioSSRC, videoSSRC = 1, 2

// packetizer turns frames into RTP packets (RFC 6184, RFC 7587).
type packetizer struct {
	audioType, videoType uint8
	sequence             [videoSSRC + 1]uint16 // by SSRC
}

func (p *packetizer) packets(f frame) iter.Seq[*rtp.Packet] {
	packet := func(ssrc uint32, payloadType uint8, clockRate int64, marker bool, payload []byte) *rtp.Packet {
		p.sequence[ssrc]++
		return &rtp.Packet{
			Payload: payload,
			Version: 2, Marker: marker, PayloadType: payloadType, SSRC: ssrc,
			SequenceNumber: p.sequence[ssrc], Timestamp: uint32(f.at.Milliseconds() * clockRate / 1000),
		}
	}
	return func(yield func(*rtp.Packet) bool) {
		if !yield(packet(audioSSRC, p.audioType, 48000, false, f.audio)) {
			return
		}
		for i, unit := range f.units {
			for payload, endsUnit := range fragments(unit) {
				endsFrame := endsUnit && i == len(f.units)-1
				if endsFrame && f.unfinished || !yield(packet(videoSSRC, p.videoType, 90000, endsFrame, payload)) {
					return
				}
			}
		}
	}
}

// fragments yields the payloads of a NAL unit, each valid until the next, and whether it is the last.
func fragments(unit []byte) iter.Seq2[[]byte, bool] {
	const fragmentType, startBit, endBit = 28, 0x80, 0x40
	return func(yield func([]byte, bool) bool) {
		if len(unit) <= maxPayload {
			yield(unit, true)
			return
		}
		var payload []byte
		for offset := 1; offset < len(unit); offset += maxPayload {
			end := min(offset+maxPayload, len(unit))
			payload = append(append(payload[:0], unit[0]&0xe0|fragmentType, unit[0]&0x1f), unit[offset:end]...)
			if offset == 1 {
				payload[1] |= startBit
			}
			if end == len(unit) {
				payload[1] |= endBit
			}
			if !yield(payload, end == len(unit)) {
				return
			}
		}
	}
}
