package health

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// historyLength is five minutes of samples.
const historyLength = 300

// holdTime is how long a problem must have ended before the verdict is good.
const holdTime = 10 * time.Second

// point is one sample of a room's main publication.
type point struct {
	bitrate, audience uint32
	gapMS             uint32
	fps, loss         float32
}

// history holds a room's recent samples.
type history struct {
	created   time.Time // of the room
	verdict   Verdict   // at the last sample
	problem   Judgment  // the last one
	problemAt time.Time

	points        [historyLength]point
	count         int // of all samples so far
	sampled, live time.Time
	damaged       time.Time // of the last sample with a packet that was never recovered
	totals        totals
}

// totals are the counters of a publisher at the last sample.
type totals struct {
	session        string
	expected, lost uint64 // packets; lost includes those that were recovered
	unrecovered    uint64
	gapTime        time.Duration
}

func (h *history) hasExpired(now time.Time) bool {
	return now.Sub(h.live) > historyLength*sampleInterval
}

// hold returns the last problem instead of a good verdict that may be only a short relief.
func (h *history) hold(j Judgment) Judgment {
	if j.Verdict == Good && h.verdict.isProblem() && h.sampled.Sub(h.problemAt) < holdTime {
		return h.problem
	}
	return j
}

// record takes the judgment of the last sample, and returns the one to report.
func (h *history) record(j Judgment) Judgment {
	if j.Verdict.isProblem() {
		h.problem, h.problemAt = j, h.sampled
	}
	j = h.hold(j)
	h.verdict = j.Verdict
	return j
}

// awaitsEncoder reports whether it is too early to blame viewers. They also miss what the encoder's
// link has just lost, and their causes may come before the encoder's.
func (h *history) awaitsEncoder() bool {
	return h.verdict != Viewers && h.sampled.Sub(h.damaged) < findingsLife
}

func (h *history) add(info sfu.RoomInfo, now time.Time) {
	next := point{audience: uint32(audience.Of(info))}
	if p, ok := mainPublication(info); ok {
		h.live = now
		h.measure(p, &next)
	}
	h.points[h.count%historyLength], h.sampled = next, now
	h.count++
}

func (h *history) measure(p sfu.PublicationInfo, next *point) {
	before, after := h.totals, totals{p.Session, p.Packets.Received + p.Packets.Lost, p.Packets.Lost + p.Packets.Recovered, p.Packets.Lost, p.GapTime}
	for _, t := range p.Tracks {
		next.bitrate += uint32(t.Stats.Bitrate)
	}
	if t := trackOf(p, "video"); t != nil {
		next.fps = float32(t.Layers[0].FPS)
	}
	h.totals = after
	if after.session != before.session {
		if h.problem.Session == before.session {
			h.problemAt = time.Time{} // its successor does not inherit a publisher's problem
		}
		return
	}
	if after.unrecovered > before.unrecovered {
		h.damaged = h.live
	}
	next.gapMS = uint32(max(0, after.gapTime-before.gapTime).Milliseconds())
	if after.expected > before.expected && after.lost > before.lost { // totals decrease when a track is removed
		share := float64(after.lost-before.lost) / float64(after.expected-before.expected)
		next.loss = float32(min(1, math.Round(share*1000)/1000))
	}
}

// seriesView has one value for each second, oldest first.
type seriesView struct {
	End      *httpx.Time `json:"end"` // of the last sample
	Bitrate  []uint32    `json:"bitrate"`
	FPS      []float32   `json:"fps"`
	GapMS    []uint32    `json:"gap_ms"`
	Loss     []float32   `json:"loss"`
	Audience []uint32    `json:"audience"`
}

func (h *history) series() seriesView {
	n := min(h.count, historyLength)
	s := seriesView{httpx.TimeOrNil(h.sampled), make([]uint32, n), make([]float32, n), make([]uint32, n), make([]float32, n), make([]uint32, n)}
	for i := range n {
		p := h.points[(h.count-n+i)%historyLength]
		s.Bitrate[i], s.FPS[i], s.GapMS[i], s.Loss[i], s.Audience[i] = p.bitrate, p.fps, p.gapMS, p.loss, p.audience
	}
	return s
}
