package egress

import (
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

const (
	// maxDepth is the most earlier packets that are repeated with a packet of audio. It may exceed
	// what the SDP lists, which only names their codec; libwebrtc takes 32.
	maxDepth = 3
	// Redundancy starts at startBursts recent losses, and ends below stopBursts.
	startBursts, stopBursts = 1.5, 0.5
	// overloadLoss is the share of lost packets that is taken for a full link.
	overloadLoss = 0.3
	// From a round trip of fecRTT, a retransmission comes too late for its frame. From freezeRTT,
	// the picture freezes noticeably, which is worth twice the FlexFEC.
	fecRTT, freezeRTT = 50 * time.Millisecond, 150 * time.Millisecond
	// redundancyPause is how long there is no redundancy after it seems to have filled the link,
	// and no FlexFEC after its packets have not fitted.
	redundancyPause = 30 * time.Second
	// redundancyReserve is the part of the allowance that is left to retransmissions.
	redundancyReserve = repairReserve / 2
)

// redundancy is what a viewer gets against loss, beyond retransmissions. It is guarded by Viewer.mu.
type redundancy struct {
	depth int // earlier packets that are repeated with each packet of audio
	block int // packets of video for each of FlexFEC; 0 for none

	earlier earlierAudio
	fec     *fecEncoder // nil while block is 0

	reserved    int64       // bit/s of the plane's redundancyPool
	reported    lossHistory // from the receiver reports of the audio
	pausedUntil time.Time
	// fecPausedUntil is set if repair packets are too long to be sent, or do not arrive.
	fecPausedUntil time.Time
}

// redundancyPool limits the redundancy of all viewers together.
type redundancyPool struct{ limit, reserved atomic.Int64 }

// LimitRedundancy limits the rate in bit/s of the FlexFEC and the redundant audio that all viewers
// together get because of their loss. Viewers follow a change within about a second. At first
// there is no limit.
func (p *Plane) LimitRedundancy(rate int64) { p.redundancy.limit.Store(rate) }

// reserveRedundancy replaces the viewer's part of the pool. If the rate does not fit, it keeps
// none and returns false. Viewer.mu must be held.
func (v *Viewer) reserveRedundancy(rate int64) bool {
	r, pool := v.redundancy, &v.plane.redundancy
	if rate == 0 && (r == nil || r.reserved == 0) {
		return true
	}
	total := pool.reserved.Add(rate - r.reserved)
	r.reserved = rate
	if rate > 0 && total > pool.limit.Load() {
		pool.reserved.Add(-rate)
		r.reserved = 0
		return false
	}
	return true
}

// addReportedLoss counts the packets of a receiver report about the audio. Viewer.mu must be held.
func (v *Viewer) addReportedLoss(expected, lost int32, now time.Time) {
	if v.redundancy == nil && lost > 0 {
		v.redundancy = new(redundancy)
	}
	if v.redundancy != nil {
		v.redundancy.reported.addReport(expected, lost, v.age(now))
	}
}

// audioDepth returns how many earlier packets are repeated with each. Viewer.mu must be held.
func (v *Viewer) audioDepth() int {
	if v.redundancy == nil {
		return 0
	}
	return v.redundancy.depth
}

// sendsFEC reports whether the video is protected by FlexFEC. Viewer.mu must be held.
func (v *Viewer) sendsFEC() bool { return v.redundancy != nil && v.redundancy.block > 0 }

func (v *Viewer) countRedundant(out *batch, bytes int) {
	v.stats.Redundant += uint64(bytes)
	out.redundant += uint64(bytes)
}

// planRedundancy chooses the redundancy for the viewer's recent loss, within the room that its link
// and the node have. Audio comes first. Viewer.mu must be held.
func (v *Viewer) planRedundancy(now time.Time) {
	if v.redundancy == nil {
		if v.link == nil || v.link.log.losses.lost == 0 {
			return
		}
		v.redundancy = new(redundancy)
	}
	r := v.redundancy
	loss, room := v.lossAndRoom(now)
	threshold := float32(startBursts)
	if r.depth > 0 || r.block > 0 {
		threshold = stopBursts
		if loss.share() >= overloadLoss {
			r.pausedUntil = now.Add(redundancyPause)
		}
	}
	if r.block > 0 && loss.losesFEC() {
		r.fecPausedUntil = now.Add(redundancyPause)
	}
	r.depth, r.block = 0, 0
	var audio, video float64
	if v.live() && loss.bursts >= threshold && loss.share() < overloadLoss && !now.Before(r.pausedUntil) {
		r.depth, audio = v.planAudio(loss, room)
		if !now.Before(r.fecPausedUntil) {
			r.block, video = v.planVideo(loss, room-audio)
		}
	}
	if !v.reserveRedundancy(int64(audio + video)) {
		r.block = 0
		if !v.reserveRedundancy(int64(audio)) {
			r.depth = 0
		}
	}
	if r.depth == 0 {
		r.earlier = earlierAudio{}
	}
	if r.block == 0 {
		r.fec = nil
	}
}

// lossAndRoom returns the best record of the viewer's loss, and the rate in bit/s that its link has
// left after the stream and its retransmissions. Viewer.mu must be held.
func (v *Viewer) lossAndRoom(now time.Time) (loss *lossHistory, room float64) {
	l := v.link
	if l == nil || l.decision.Feedback != adapt.TransportCC || l.videoRate == 0 {
		loss = &v.redundancy.reported
		loss.decay(v.age(now))
	} else {
		loss = &l.log.losses
	}
	switch {
	case l == nil:
		return loss, maxRate
	case l.decision.Pace > 0 || l.decision.Limited && l.decision.Cause != adapt.Recovered: // the link has been full
		return loss, 0
	case v.linkCapacity(&l.log) == 0:
		return loss, maxRate
	}
	return loss, capacityShare*v.linkCapacity(&l.log) - v.audioRate(0) - float64(l.videoRate)*(1+2*loss.share())
}

// planAudio returns the depth of redundant audio, and the rate that it adds.
func (v *Viewer) planAudio(loss *lossHistory, room float64) (depth int, rate float64) {
	s := v.Stream("audio")
	if s == nil || s.current == nil || s.current.format.REDPayloadType == 0 {
		return 0, 0
	}
	// Each block leaves the lost share of what was missing before. These depths keep that below 0.1 %.
	switch share := loss.share(); {
	case share < 0.002:
	case share >= 0.1 || loss.isBursty():
		depth = maxDepth
	case share >= 0.03:
		depth = 2
	default:
		depth = 1
	}
	block := v.audioRate(1) - v.audioRate(0)
	fitting := (maxRED - 1 - int(s.meanSize)) / (blockHeader + int(s.meanSize))
	depth = max(0, min(depth, fitting, int(room/block)))
	return depth, float64(depth) * block
}

// planVideo returns the packets of video for each of FlexFEC, or 0, and the rate that this adds.
func (v *Viewer) planVideo(loss *lossHistory, room float64) (block int, rate float64) {
	l := v.link
	if l == nil || l.video.fecSSRC == 0 || loss != &l.log.losses || loss.isBursty() || v.stats.RTT < fecRTT {
		return 0, 0
	}
	lostPerBlock := 0.2
	if v.stats.RTT >= freezeRTT {
		lostPerBlock /= 2
	}
	wanted := min(max(minFECBlock, int(lostPerBlock/loss.share())), maxFECBlock)
	for block := wanted; block <= maxFECBlock; block++ {
		if rate := fecOverhead * float64(l.videoRate) / float64(block); rate <= room {
			return block, rate
		}
	}
	return 0, 0
}
