package health

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

// Traffic holds a node's totals of media, in bytes.
type Traffic struct{ Received, Sent uint64 }

// nodePoint is one sample of a node. The rates are in bit/s.
type nodePoint struct {
	load           float32
	received, sent uint64
}

// nodeHistory holds a node's recent samples, by Unix second. It has none while the node is idle.
type nodeHistory struct {
	points  [historyLength]nodePoint
	sampled time.Time
	totals  Traffic
}

func (h *nodeHistory) add(load float64, totals Traffic, now time.Time) {
	next, elapsed := nodePoint{load: float32(math.Round(load*1000) / 1000)}, now.Sub(h.sampled).Seconds()
	if elapsed < sampleInterval.Seconds()/2 { // it follows a late one, and its rates would be wrong
		return
	}
	rate := func(before, after uint64) uint64 { return uint64(8 * float64(max(before, after)-before) / elapsed) }
	next.received, next.sent = rate(h.totals.Received, totals.Received), rate(h.totals.Sent, totals.Sent)
	filler := nodePoint{}
	if elapsed < findingsLife.Seconds() { // the sample is late; the node was not idle
		filler = next
	}
	for second := max(h.sampled.Unix()+1, now.Unix()-historyLength); second < now.Unix(); second++ {
		h.points[second%historyLength] = filler
	}
	h.points[now.Unix()%historyLength], h.sampled, h.totals = next, now, totals
}

// NodeSeries has one value for each second, oldest first, in the JSON of the API.
type NodeSeries struct {
	End      httpx.Time `json:"end"`
	Load     []float32  `json:"load"`
	Received []uint64   `json:"received"`
	Sent     []uint64   `json:"sent"`
}

func (h *nodeHistory) series(now time.Time) *NodeSeries {
	if now.Sub(h.sampled) < findingsLife {
		now = h.sampled
	}
	s := &NodeSeries{httpx.Time(now), make([]float32, historyLength), make([]uint64, historyLength), make([]uint64, historyLength)}
	for i := range historyLength {
		if second := now.Unix() - historyLength + 1 + int64(i); second <= h.sampled.Unix() {
			p := h.points[second%historyLength]
			s.Load[i], s.Received[i], s.Sent[i] = p.load, p.received, p.sent
		}
	}
	return s
}
