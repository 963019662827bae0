package ingest

import (
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// track feeds one track of a claim.
type track struct {
	added    time.Time
	codec    string
	rate     int64
	channels int
	packets  *frameio.Source
	track    *sfu.Track
	next     int64 // the timestamp that continues the audio
	awaited  bool  // see awaitRecorders
}

// addTrack adds a track that a frameio.Source can feed. requestKeyframe and backlog may be nil.
func addTrack(claim *sfu.Claim, account *memory.Account, codec string, capability webrtc.RTPCodecCapability, requestKeyframe func(), backlog func() time.Duration) (_ *track, err error) {
	t := &track{added: time.Now(), codec: codec, rate: int64(capability.ClockRate), channels: int(capability.Channels), packets: frameio.NewSource(capability, account, requestKeyframe)}
	cfg := t.packets.TrackConfig()
	cfg.Continuous, cfg.Backlog = true, backlog
	if requestKeyframe == nil { // so that viewers start from the cache, without waiting for a response
		cfg.Codec.RTCPFeedback = nil
	}
	t.track, err = claim.AddTrack(cfg, t.packets)
	if err != nil {
		t.packets.Close()
		return nil, err
	}
	t.packets.Bypass(t.track)
	return t, nil
}

// write packetizes a frame. It is safe for concurrent use.
func (t *track) write(pts time.Duration, data []byte) error {
	return t.packets.WriteFrame(uint32(rtptime.NearestTicks(pts, t.rate)), data)
}

// writeAudio sends Opus and AAC as they are, and G.711 and G.722 in packets of at most 20 ms. It
// evens out rounded times, which receivers would take for gaps.
func (t *track) writeAudio(pts time.Duration, data []byte) (err error) {
	if (pts - rtptime.Duration(t.next, t.rate)).Abs() > audioTolerance {
		t.next = rtptime.NearestTicks(pts, t.rate)
	}
	switch t.codec {
	case frames.Opus:
		err = t.packets.WriteFrame(uint32(t.next), data)
		t.next += opus.PacketDuration2(data)
	case frames.AAC:
		err = t.packets.WriteFrame(uint32(t.next), data)
		t.next += aac.FrameLength
	default:
		for samples := range slices.Chunk(data, 160) {
			err = t.packets.WriteFrame(uint32(t.next), samples)
			t.next += int64(len(samples))
		}
	}
	return err
}

// report ties the track to the stream's clock, which shows at now. t may be nil.
func (t *track) report(at time.Duration, now time.Time) {
	if t != nil {
		t.track.SenderReport(uint64(rtptime.NearestTicks(at, rtptime.NTPRate)), uint32(rtptime.NearestTicks(at, t.rate)), now)
	}
}

// close ends the track. t may be nil.
func (t *track) close() {
	if t != nil {
		t.packets.Close()
	}
}
