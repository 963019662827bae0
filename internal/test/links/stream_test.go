package links

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/pion/rtp"
)

const (
	frameTime, audioTime = second / 30, 20 * ms
	frameTicks           = 3000
	audioTicks           = 960
	maxPayload           = 1180
	audioPayload         = 160
	// packetOverhead is the size of the IP, UDP and RTP headers, the extensions and the SRTP tag.
	packetOverhead = 64

	audioSSRC, videoSSRC, rtxSSRC, fecSSRC = 1, 2, 3, 4
	opusType, redType                      = 111, 63
	videoType, rtxType, fecType            = 96, 97, 49
	transportID, playoutID                 = 3, 5
)

// stream is fake VP8 and Opus from an encoder that ignores keyframe requests, as OBS and ffmpeg do.
type stream struct {
	rate      float64  // of the video, in bit/s
	interval  int      // frames between keyframes
	keyframe  float64  // its size, in other frames
	variation float64  // of the size of a frame
	peak      periodic // raises the rate to peakRate
	peakRate  float64
}

// wireRate returns the rate of audio and video with their headers.
func (s stream) wireRate() float64 {
	videoPackets := s.rate/8/maxPayload + 15
	return s.rate + 8*(videoPackets*packetOverhead+50*(audioPayload+packetOverhead))
}

// label identifies the media in a packet. It is at the end of the payload.
type label struct {
	frame        uint32 // counted separately for audio
	index, count uint16 // of the packets in the frame; the count of audio is 0
}

const labelSize = 8

func labelOf(payload []byte) label {
	b := payload[len(payload)-labelSize:]
	return label{binary.BigEndian.Uint32(b), binary.BigEndian.Uint16(b[4:]), binary.BigEndian.Uint16(b[6:])}
}

// payload returns size bytes that end with the label.
func (l label) payload(size int) []byte {
	b := make([]byte, size-labelSize, size)
	b = binary.BigEndian.AppendUint32(b, l.frame)
	b = binary.BigEndian.AppendUint16(b, l.index)
	return binary.BigEndian.AppendUint16(b, l.count)
}

// encoder produces the packets of a stream.
type encoder struct {
	stream
	random *rand.Rand
	seq    uint16
}

func (e *encoder) videoFrame(n int) (packets []*rtp.Packet) {
	rate := e.rate
	if e.peak.remaining(time.Duration(n)*frameTime) > 0 {
		rate = e.peakRate
	}
	size := rate / 8 / 30 * float64(e.interval) / (float64(e.interval) - 1 + e.keyframe)
	start := []byte{0x10, 1} // the payload descriptor, and the beginning of the frame
	if n%e.interval == 0 {
		size, start = size*e.keyframe, []byte{0x10, 0x10, 0, 0, 0x9d, 1, 0x2a, 0x80, 2, 0x68, 1}
	} else {
		size *= 1 + e.variation*(2*e.random.Float64()-1)
	}
	count := (int(size) + maxPayload - 1) / maxPayload
	for i := range count {
		e.seq++
		packets = append(packets, &rtp.Packet{
			Version: 2, PayloadType: videoType, SSRC: videoSSRC, SequenceNumber: e.seq, Timestamp: uint32(n) * frameTicks, Marker: i == count-1,
			Payload: label{uint32(n), uint16(i), uint16(count)}.payload(max(32, min(maxPayload, int(size)-i*maxPayload))),
		})
	}
	copy(packets[0].Payload, start)
	return packets
}

func audioFrame(n int) *rtp.Packet {
	return &rtp.Packet{
		Version: 2, PayloadType: opusType, SSRC: audioSSRC, SequenceNumber: uint16(n), Timestamp: uint32(n) * audioTicks,
		Payload: label{frame: uint32(n)}.payload(audioPayload),
	}
}

func captureTime(frame uint32) time.Duration { return time.Duration(frame) * frameTime }
