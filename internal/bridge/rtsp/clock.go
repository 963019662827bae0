package rtsp

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// Many cameras send wrong or noisy sender reports, so they count only within these limits.
const (
	maxStartSkew  = 15 * time.Second // a server may begin with a cached keyframe
	maxSkew       = 900 * time.Millisecond
	firstSkew     = 20 * time.Millisecond // the least that the first reports correct
	toleratedSkew = 80 * time.Millisecond // the least that later ones correct
)

// clock maps the RTP timestamps of a track to the time of the stream. A track begins at its
// arrival time, which sender reports then correct (RFC 3550 section 6.4.1).
type clock struct {
	rate      int64
	started   bool
	timestamp uint32        // of the last packet
	ticks     int64         // from the first packet to the last
	offset    time.Duration // time of the first packet

	reportNTP uint64 // 0 without a sender report
	reportRTP uint32
	compared  bool          // follow has seen reports of both tracks
	overlaps  bool          // a correction has moved the track back
	last      time.Duration // time of the last frame that was used
}

func (c *clock) start(timestamp uint32, at time.Duration) {
	c.started, c.timestamp, c.offset = true, timestamp, at
}

func (c *clock) advance(timestamp uint32) {
	c.ticks += int64(int32(timestamp - c.timestamp))
	c.timestamp = timestamp
}

// at returns the time of a timestamp near that of the last packet.
func (c *clock) at(timestamp uint32) time.Duration {
	ticks := c.ticks + int64(int32(timestamp-c.timestamp))
	return c.offset + rtptime.Duration(ticks, c.rate)
}

// skew returns how far c must move to agree with other, or false if that is unknown.
func (c *clock) skew(other *clock) (time.Duration, bool) {
	between := rtptime.Duration(int64(c.reportNTP-other.reportNTP), rtptime.NTPRate)
	return other.at(other.reportRTP) + between - c.at(c.reportRTP), c.started && other.started && c.reportNTP != 0 && other.reportNTP != 0
}

// alignStart corrects a clock that has had no frame yet.
func (c *clock) alignStart(other *clock) {
	if skew, ok := c.skew(other); ok && skew.Abs() < maxStartSkew {
		c.offset += skew
	}
}

// follow corrects the clock of audio, which may drift against that of video.
func (c *clock) follow(video *clock) {
	skew, ok := c.skew(video)
	if !ok || skew.Abs() > maxSkew {
		return
	}
	if skew.Abs() > toleratedSkew || !c.compared && skew.Abs() > firstSkew {
		c.offset += skew
		c.overlaps = true
	}
	c.compared = true
}

// repeats reports whether the next frame must be dropped, because a correction has moved it to a
// time that earlier frames cover.
func (c *clock) repeats(at time.Duration) bool {
	c.overlaps = c.overlaps && at <= c.last && c.last-at <= maxSkew
	if !c.overlaps {
		c.last = at
	}
	return c.overlaps
}
