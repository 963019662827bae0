package transcode

import (
	"slices"
	"sync/atomic"

	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// failureReasons lists the reasons for which a job can end.
var failureReasons = [...]Reason{FFmpegMissing, NoEncoder, EncoderFailed, NoDecoder, TooLarge, NoCapacity, Overloaded, Stalled, Failed}

type counters struct {
	started, frames, dropped atomic.Uint64
	failures                 [len(failureReasons)]atomic.Uint64
}

func (c *counters) countFailure(r Reason) { c.failures[slices.Index(failureReasons[:], r)].Add(1) }

// Collect writes the service's metrics.
func (s *Service) Collect(out metrics.Sink) {
	states, rungs := map[State]int{Idle: 0, Starting: 0, Running: 0, Unavailable: 0}, 0
	s.mu.Lock()
	for _, r := range s.rooms {
		rungs += r.rungs
		for _, status := range r.statuses {
			states[status.State]++
		}
	}
	s.mu.Unlock()
	failures := make(map[Reason]uint64)
	for i, r := range failureReasons {
		failures[r] = s.counters.failures[i].Load()
	}
	metrics.GaugeBy(out, "sluice_transcode_publications", "Publications on this node in rooms with transcode auto.", "state", states)
	metrics.Gauge(out, "sluice_transcode_rungs", "Renditions that are being made for this node's publications.", rungs)
	metrics.Counter(out, "sluice_transcode_starts_total", "Transcoding jobs started for this node's publications.", s.counters.started.Load())
	metrics.CounterBy(out, "sluice_transcode_failures_total", "Transcoding jobs that failed or could not start.", "reason", failures)
	metrics.Counter(out, "sluice_transcode_frames_total", "Frames encoded, summed over all renditions.", s.counters.frames.Load())
	metrics.Counter(out, "sluice_transcode_dropped_frames_total", "Source frames that were not transcoded because the encoder was behind.", s.counters.dropped.Load())
}
