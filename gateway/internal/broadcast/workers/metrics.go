package workers

import (
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// kind says whose job it is and where it runs.
type kind int

const (
	local     kind = iota // this node's, here
	delegated             // this node's, on another
	served                // another node's, here
	kinds
)

type stats struct {
	running, failed [kinds]atomic.Int64

	mu      sync.Mutex // guards refused
	refused map[string]int
}

func (s *stats) refuse(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused == nil {
		s.refused = map[string]int{}
	}
	s.refused[reason]++
}

// refusals returns the count for every reason, including those of zero.
func (s *stats) refusals() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[string]int{reasonOther: s.refused[reasonOther]}
	for _, r := range reasons {
		counts[r.name] = s.refused[r.name]
	}
	return counts
}

// Collect is a metrics.Source.
func (p *Pool) Collect(out metrics.Sink) {
	for k, label := range [kinds]string{local: "local", delegated: "delegated", served: "served"} {
		metrics.Gauge(out, "sluice_worker_jobs",
			"Transcoding jobs: this node's that run here (local) or on another node (delegated), and other nodes' that run here (served).",
			p.stats.running[k].Load(), "kind", label)
		metrics.Counter(out, "sluice_worker_job_failures_total", "Transcoding jobs that ended because ffmpeg or the worker node failed.",
			p.stats.failed[k].Load(), "kind", label)
	}
	metrics.CounterBy(out, "sluice_worker_refusals_total", "Transcoding jobs that this node did not run. Another node may have.", "reason", p.stats.refusals())
	var l cluster.Load
	p.Report(&l)
	metrics.Gauge(out, "sluice_worker_free_cores", "CPU that is free for transcoding jobs; 0 if the node takes none.", l.TranscodeCores)
	metrics.Gauge(out, "sluice_worker_encoder_pixels_per_second", "Speed of the H264 encoder on one core; 0 before its first use.", p.knownSpeed().speed.Encode)
	metrics.Gauge(out, "sluice_ffmpeg_processes", "Running ffmpeg processes for transcoding, HLS, mixes and live thumbnails.", p.cfg.FFmpeg.Running())
	metrics.Counter(out, "sluice_ffmpeg_cpu_seconds_total", "CPU time of those ffmpeg processes.", p.cfg.FFmpeg.CPU().Seconds())
}
