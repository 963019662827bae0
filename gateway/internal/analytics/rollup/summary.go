package rollup

import "time"

// A Summary is the final result of a query.
type Summary struct {
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	By         Grouping  `json:"by"`
	Resolution string    `json:"resolution"`
	// Truncated says that there were more than MaxItems items. Totals covers all of them, but an
	// item may lack the days or origins on which it was not among the most watched.
	Truncated bool `json:"truncated"`
	// PeakIsBound says that some peak is an upper bound, because of Query.MaxCurveBytes.
	PeakIsBound bool    `json:"peak_is_bound"`
	Totals      Metrics `json:"totals"`
	// Items holds the intervals that have data in the order of time, or other keys by the time
	// watched, descending.
	Items []Item `json:"items"`
}

// An Item holds the metrics of one group. Key is the RFC 3339 start of an interval or the value of
// a property, which is empty if that is unknown.
type Item struct {
	Key string `json:"key"`
	Metrics
}

// Metrics are the figures for a set of events. The maps are never nil.
type Metrics struct {
	PublisherSessions int64 `json:"publisher_sessions"`
	ViewerSessions    int64 `json:"viewer_sessions"`
	// PeakViewers is the highest number of viewers at a whole UTC second, and at least 1 if anyone watched.
	PeakViewers      int64            `json:"peak_viewers"`
	MinutesWatched   float64          `json:"minutes_watched"`
	MinutesPublished float64          `json:"minutes_published"`
	BytesSent        int64            `json:"bytes_sent"`
	BytesReceived    int64            `json:"bytes_received"`
	StartMS          Percentiles      `json:"start_ms"`
	Freezes          int64            `json:"freezes"`
	FreezeRatio      *float64         `json:"freeze_ratio"` // nil without reports
	LayerChanges     int64            `json:"layer_changes"`
	Drops            int64            `json:"drops"`
	DropCauses       map[string]int64 `json:"drop_causes"`
	TroubleCauses    map[string]int64 `json:"trouble_causes"`
	LayerCauses      map[string]int64 `json:"layer_causes"`
}

// Percentiles describe Count values by nearest rank, within 2 %. They are nil if Count is 0.
type Percentiles struct {
	Count int64  `json:"count"`
	P50   *int64 `json:"p50"`
	P95   *int64 `json:"p95"`
	P99   *int64 `json:"p99"`
}

// Summary computes the metrics.
func (p *Partial) Summary() Summary {
	s := Summary{
		From: p.From, To: p.To, By: p.by, Resolution: p.Resolution, Truncated: p.truncated,
		Items: make([]Item, 0, len(p.items)),
	}
	sorter := new(stepSorter)
	metricsOf := func(g *group) Metrics {
		peak, exact := sorter.peakOfSum(g.curves)
		s.PeakIsBound = s.PeakIsBound || !exact
		return g.metrics(peak)
	}
	s.Totals = metricsOf(&p.totals)
	for _, key := range p.sortedKeys() {
		s.Items = append(s.Items, Item{key, metricsOf(p.items[key])})
	}
	return s
}

func (s *sums) metrics(peak int64) Metrics {
	c := &s.counters
	m := Metrics{
		PublisherSessions: c[publisherSessions], ViewerSessions: c[viewerSessions],
		PeakViewers:    max(peak, min(c[watchedMS], 1)),
		MinutesWatched: float64(c[watchedMS]) / minuteMS, MinutesPublished: float64(c[publishedMS]) / minuteMS,
		BytesSent: c[bytesSent], BytesReceived: c[bytesReceived], Freezes: c[freezes],
		StartMS:    Percentiles{s.startMS.count(), s.startMS.percentile(50), s.startMS.percentile(95), s.startMS.percentile(99)},
		DropCauses: map[string]int64{}, TroubleCauses: map[string]int64{}, LayerCauses: map[string]int64{},
	}
	if c[playedMS] > 0 {
		m.FreezeRatio = new(float64(c[freezeMS]) / float64(c[playedMS]))
	}
	for _, cause := range s.causes {
		switch cause.kind {
		case dropCause:
			m.DropCauses[cause.name] = cause.count
			m.Drops += cause.count
		case troubleCause:
			m.TroubleCauses[cause.name] = cause.count
		case layerCause:
			m.LayerCauses[cause.name] = cause.count
			m.LayerChanges += cause.count
		}
	}
	return m
}
