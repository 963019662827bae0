package ingest

import (
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frameio"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/sfu"
)

// track feeds one track of a claim.
type track struct {
	codec   string
	rate    int64
	packets *frameio.Source
	track   *sfu.Track
	next    int64 // the timestamp that continues the audio
	awaited bool  // see awaitRecorders
}

// addTrack adds a track of a codec that frameio.Capability knows. requestKeyframe may be nil.
func addTrack(claim *sfu.Claim, account *memory.Account, codec string, requestKeyframe func()) (_ *track, err error) {
	capability, _ := frameio.Capability(codec)
	t := &track{codec: codec, rate: int64(capability.ClockRate), packets: frameio.NewSource(capability, account, requestKeyframe)}
	cfg := t.packets.TrackConfig()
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

// writeAudio sends Opus as it is, and G.711 and G.722 in packets of at most 20 ms. It evens out rounded or
// jittery times, which receivers would take for gaps.
func (t *track) writeAudio(pts time.Duration, data []byte) (err error) {
	const tolerance = 15 * time.Millisecond
	if at := rtptime.NearestTicks(pts, t.rate); max(at-t.next, t.next-at) > rtptime.NearestTicks(tolerance, t.rate) {
		t.next = at
	}
	if t.codec == frames.Opus {
		err = t.packets.WriteFrame(uint32(t.next), data)
		t.next += opus.PacketDuration2(data)
		return err
	}
	for samples := range slices.Chunk(data, 160) {
		err = t.packets.WriteFrame(uint32(t.next), samples)
		t.next += int64(len(samples))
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
