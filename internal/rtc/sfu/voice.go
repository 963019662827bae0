package sfu

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Loudness is in dB above the lowest audio level of RFC 6464, which is -127 dBov.
const (
	maxLoudness = 127
	// A packet is active if it is speechMargin above the noise floor and at least minSpeech,
	// or else at least steadySpeech. The last keeps music audible, which has no pauses.
	speechMargin, minSpeech, steadySpeech = 10, maxLoudness - 55, maxLoudness - 28
	// The noise floor is the lowest loudness of floorPeriods periods. Speech has a pause or
	// a weak sound in that time, and noise does not.
	floorPeriod, floorPeriods = 600 * time.Millisecond, 4

	// Speech begins when active packets outweigh the others by onsetTime, which a click
	// does not. maxCredit limits that balance.
	onsetTime, maxCredit = 60 * time.Millisecond, 200 * time.Millisecond
	// speechHold is how long a publication counts as speaking after its last speech. It
	// bridges the gaps between words.
	speechHold = 800 * time.Millisecond
	// scoreTime is the time constant of the score.
	scoreTime = 500 * time.Millisecond
	// A packet lasts until the next one, unless that is more than maxPacketTime later (DTX,
	// loss). It then counts as packetTime.
	packetTime, maxPacketTime = 20 * time.Millisecond, 60 * time.Millisecond
	// maxSilentPayload is the size up to which a packet without a level counts as silence.
	maxSilentPayload = 12
	// maxPreroll is how much earlier audio a speaker session may get when it changes tracks.
	maxPreroll = 300 * time.Millisecond
	scoreUnit  = 256 // per dB
)

// voiceMeter detects speech in an audio track from the levels in its RTP headers, so it
// works for encrypted payloads too. Times are since Rooms.epoch, plus one so that 0 means never.
type voiceMeter struct {
	// Used only by the read goroutine.
	minima    [floorPeriods]uint8 // the current period's first
	periodAt  time.Duration
	credit    time.Duration
	seq       uint64 // of the newest packet
	timestamp uint32
	runFrom   uint64 // sequence number of the packet that made credit positive

	lastPacket, lastSpeech atomic.Int64
	score                  atomic.Int64  // average loudness above the noise floor at lastPacket
	onset                  atomic.Uint64 // runFrom at the last beginning of speech
	measured               atomic.Bool   // a packet has had a level
}

// observe processes a packet. It reports whether speech begins with it, or the track has
// just shown whether it has levels.
func (v *voiceMeter) observe(p *packet.Packet, clockRate uint32, at time.Duration) (news bool) {
	if p.Seq <= v.seq {
		return false // late
	}
	first, gap := v.seq == 0, at-time.Duration(v.lastPacket.Load())
	length := rtptime.Duration32(int32(p.Timestamp-v.timestamp), max(clockRate, 1))
	if length <= 0 || length > maxPacketTime {
		v.credit, length = max(0, v.credit-max(length, 0)), packetTime
	}
	v.seq, v.timestamp = p.Seq, p.Timestamp

	active, excess := len(p.Payload) > maxSilentPayload && !v.measured.Load(), 0
	if loudness, ok := loudnessOf(p); ok {
		if !v.measured.Load() {
			first = true
			v.measured.Store(true)
		}
		floor := v.trackFloor(loudness, at, first)
		active = loudness >= min(max(floor+speechMargin, minSpeech), steadySpeech)
		if active {
			excess = max(0, loudness-max(floor, minSpeech-speechMargin))
		}
	}
	score := decay(v.score.Load(), gap-maxPacketTime)
	v.score.Store(score + (int64(excess)*scoreUnit-score)*int64(length)/int64(scoreTime))
	v.lastPacket.Store(int64(at))

	if !active {
		v.credit = max(0, v.credit-length)
		return first
	}
	if v.credit == 0 {
		v.runFrom = p.Seq
	}
	v.credit = min(v.credit+length, maxCredit)
	if v.credit < onsetTime {
		return first
	}
	begins := !v.isSpeaking(at)
	if begins {
		v.onset.Store(v.runFrom)
	}
	v.lastSpeech.Store(int64(at))
	return begins || first
}

// loudnessOf returns the loudness in a packet's header, or false if it has none.
func loudnessOf(p *packet.Packet) (int, bool) {
	for _, e := range p.Extensions {
		if e.Kind == packet.ExtensionAudioLevel && len(e.Value) > 0 {
			return maxLoudness - int(e.Value[0]&0x7f), true // the voice activity bit is optional
		}
	}
	return 0, false
}

// trackFloor records a loudness and returns the noise floor.
func (v *voiceMeter) trackFloor(loudness int, at time.Duration, first bool) int {
	switch l := uint8(loudness); {
	case first:
		v.periodAt = at
		for i := range v.minima {
			v.minima[i] = l
		}
	case at-v.periodAt >= floorPeriod:
		copy(v.minima[1:], v.minima[:])
		v.minima[0], v.periodAt = l, at
	default:
		v.minima[0] = min(v.minima[0], l)
	}
	return int(slices.Min(v.minima[:]))
}

// decay returns a score after a time without packets.
func decay(score int64, silence time.Duration) int64 {
	return score * int64(scoreTime-min(max(silence, 0), scoreTime)) / int64(scoreTime)
}

func (v *voiceMeter) scoreAt(at time.Duration) int64 {
	return decay(v.score.Load(), at-time.Duration(v.lastPacket.Load())-maxPacketTime)
}

func (v *voiceMeter) isSpeaking(at time.Duration) bool {
	last := time.Duration(v.lastSpeech.Load())
	return last != 0 && at-last < speechHold
}

// isUnmeasured reports whether the track has packets, but no levels.
func (v *voiceMeter) isUnmeasured() bool { return v.lastPacket.Load() != 0 && !v.measured.Load() }

// voiceTime returns now on the clock of the voice meters.
func (rs *Rooms) voiceTime(now time.Time) time.Duration { return time.Duration(1 + rs.sinceEpoch(now)) }

// observeVoice passes an audio packet to the meter. It reports whether feedbackLoop must
// rank the room's speakers. It runs on the read goroutine.
func (t *Track) observeVoice(p *packet.Packet, now time.Time) bool {
	if !t.voice.observe(p, t.cfg.Codec.ClockRate, t.rooms().voiceTime(now)) || !t.claim.room.speakers.wanted.Load() {
		return false
	}
	t.claim.spoke.Store(true)
	return true
}

// joinAtOnset adds out as a viewer of an audio track. If speech has just begun, it starts one
// packet before that, because a receiver may discard the first packet of a new source.
func (t *Track) joinAtOnset(out output, f packet.Format, now time.Time) *slot {
	t.mu.Lock()
	defer t.mu.Unlock()
	var packets []*packet.Packet
	if onset := t.voice.onset.Load(); onset > 1 && !t.muted.Load() {
		if p := t.ring.packet(onset); p != nil && now.Sub(p.Arrived) <= maxPreroll {
			for seq := max(onset-1, t.lastMutedSeq+1); seq <= t.newest; seq++ {
				if p := t.ring.packet(seq); p != nil && now.Sub(p.Arrived) <= maxPreroll+maxPacketTime {
					packets = append(packets, p)
				}
			}
		}
	}
	out.Join(t, f, packets)
	return t.addTarget(target{out: out, format: f})
}
