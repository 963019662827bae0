package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"
)

// Report holds the results of a run. Times are in milliseconds unless the name says
// otherwise. Fields that could not be measured are omitted.
type Report struct {
	WHIP    string   `json:"whip,omitempty"`
	WHEP    string   `json:"whep,omitempty"`
	Stream  *Stream  `json:"stream,omitempty"` // nil if nothing was published
	Rooms   int      `json:"rooms,omitempty"`
	Call    int      `json:"call_participants,omitempty"` // in each room
	Browser bool     `json:"browser_feedback,omitempty"`
	SRTP    []string `json:"srtp_offered"`
	Machine Machine  `json:"machine"`
	// BeforeRSS is the server's RSS in KiB with the publisher and no viewers.
	BeforeRSS   int64  `json:"rss_kib_before_viewers,omitempty"`
	Steps       []Step `json:"steps"`
	Limit       *Limit `json:"limit,omitempty"`
	Interrupted bool   `json:"interrupted,omitempty"`
}

// Stream describes the published stream.
type Stream struct {
	Bitrate   int     `json:"video_bit_s"`
	FrameRate int     `json:"frames_s"`
	Spacing   float64 `json:"spacing_us"`
}

// Machine describes the host of the generator.
type Machine struct {
	OS   string `json:"os"`
	Arch string `json:"arch"`
	CPUs int    `json:"cpus"` // available to the generator
	Go   string `json:"go"`
}

// Step holds the results for one number of viewers.
type Step struct {
	Viewers   Viewers   `json:"viewers"`
	Profile   string    `json:"srtp_profile,omitempty"`
	Join      Join      `json:"join"`
	Media     Media     `json:"media"`
	Server    *Server   `json:"server,omitempty"`
	Generator Generator `json:"generator"`
	Histogram []Bar     `json:"latency_histogram,omitempty"`
}

// Viewers counts the viewers of a step by outcome.
type Viewers struct {
	Asked     int `json:"asked"`     // requested, including those of earlier steps
	Connected int `json:"connected"` // at the start of the measurement
	Sampled   int `json:"sampled"`   // connected viewers that decrypt
	Refused   int `json:"refused"`   // with 503, including churn
	Failed    int `json:"failed"`    // joins that failed for another reason, including churn
	Silent    int `json:"silent"`    // connected throughout but received nothing
	Closed    int `json:"closed"`    // by the server or by consent expiry
	Replaced  int `json:"replaced"`  // by churn
}

// Join describes the joins of the new viewers of a step.
type Join struct {
	Tried         int        `json:"tried"`
	Seconds       float64    `json:"seconds"` // duration of all joins
	PerSecond     float64    `json:"per_second"`
	ServerCPU     *float64   `json:"server_cpu_ms_per_join,omitempty"`
	OwnCPU        float64    `json:"generator_cpu_ms_per_join"`
	Post          *Quantiles `json:"post_ms,omitempty"`           // POST to 201
	Connected     *Quantiles `json:"connected_ms,omitempty"`      // POST to keys
	FirstMedia    *Quantiles `json:"first_media_ms,omitempty"`    // POST to first packet
	FirstKeyframe *Quantiles `json:"first_keyframe_ms,omitempty"` // POST to first keyframe, sampled viewers
	Refusal       *Quantiles `json:"refusal_ms,omitempty"`        // POST to 503
	RetryAfter    int        `json:"refused_with_retry_after"`
	Failures      []Failure  `json:"failures,omitempty"`
	Others        *Others    `json:"others,omitempty"`
}

// Others describes the media that existing viewers received during the joins.
type Others struct {
	Viewers   int      `json:"viewers"`
	Latency   *Latency `json:"latency_ms,omitempty"`
	StampLoss float64  `json:"loss_percent_stamps"`
	Loss      float64  `json:"loss_percent_sequence"`
}

// Failure counts the joins that failed for one reason.
type Failure struct {
	Reason string `json:"reason"`
	Count  int    `json:"count"`
}

// Quantiles summarizes durations, in milliseconds.
type Quantiles struct {
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// Media describes the media that all viewers received during the measurement.
type Media struct {
	Seconds   float64  `json:"seconds"`
	Published float64  `json:"published_packets_s,omitempty"`
	Received  float64  `json:"received_packets_s"`
	Packets   uint64   `json:"received_packets"`
	Mbit      float64  `json:"received_mbit_s"`
	Latency   *Latency `json:"latency_ms,omitempty"` // of video, from sending to arrival, sampled viewers

	AudioLatency *Latency `json:"audio_latency_ms,omitempty"`
	// Requested counts the packets for which browser-like viewers sent a NACK, and Repaired
	// those of them that then arrived. Repaired packets do not count as lost.
	Requested uint64 `json:"requested_packets"`
	Repaired  uint64 `json:"repaired_packets"`

	StampLoss     *float64 `json:"loss_percent_stamps,omitempty"` // end to end, sampled viewers
	StampsMissing uint64   `json:"missing_stamps"`
	Stamps        uint64   `json:"received_stamps"`
	Loss          float64  `json:"loss_percent_sequence"` // from the server's sequence numbers, all viewers
	Missing       uint64   `json:"missing_packets"`
	Late          uint64   `json:"late_packets"`     // out of order
	Twice         uint64   `json:"repeated_packets"` // duplicates
	Undecryptable uint64   `json:"undecryptable_packets"`
	// Short is the percentage by which the received packets fall short of published
	// packets times viewers. It is nil with churn, and negative if the server drained
	// an earlier backlog.
	Short     *float64 `json:"short_percent,omitempty"`
	Keyframes uint64   `json:"keyframes"`
	Requests  uint64   `json:"keyframe_requests"`
}

// Latency is the one-way delay from before the publisher encrypts a packet to its
// arrival at the viewer's socket.
type Latency struct {
	P50 float64 `json:"p50"`
	P95 float64 `json:"p95"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// Server is the resource usage of the server during the measurement.
type Server struct {
	Cores          float64  `json:"cores"`
	CoreBusy       *float64 `json:"core_busy,omitempty"` // non-idle share of the core, from any process
	CPUPerPacket   float64  `json:"cpu_us_per_packet"`
	CPUPerGB       float64  `json:"cpu_s_per_gb"`
	ViewersPerCore float64  `json:"viewers_per_core"`
	RSS            int64    `json:"rss_kib"`
	PeakRSS        int64    `json:"peak_rss_kib"`
	RSSPerViewer   float64  `json:"rss_kib_per_viewer"`
	// RSSPerRoom is the growth since before the first publisher, divided by the rooms.
	RSSPerRoom float64 `json:"rss_kib_per_room,omitempty"`
}

// Generator is the resource usage of the load generator.
type Generator struct {
	Cores float64 `json:"cores"`
	CPUs  int     `json:"cpus"`
	// Dropped counts datagrams dropped because a viewer's receive buffer was full.
	Dropped uint64 `json:"dropped_packets"`
	// Late is the delay of the publisher's frames against their schedule.
	Late *Quantiles `json:"publisher_late_ms,omitempty"`
	// Limit explains why the generator was saturated in this step. It is empty if it
	// was not.
	Limit string `json:"limit,omitempty"`
}

// Bar counts the packets of sampled viewers with a latency above that of the previous
// bar and at most UpTo.
type Bar struct {
	UpTo    float64 `json:"up_to_ms"`
	Packets uint64  `json:"packets"`
}

// Limit is the result of --find-limit.
type Limit struct {
	Viewers int    `json:"viewers"` // highest number served without problems
	Reason  string `json:"reason"`  // why a higher number failed
	// Generator is true if the generator was the bottleneck, so the server may serve
	// more.
	Generator bool `json:"generator"`
}

// Served reports whether the run completed and every viewer that the server did not
// refuse received media.
func (r *Report) Served() bool {
	for _, s := range r.Steps {
		if v := s.Viewers; v.Failed > 0 || v.Silent > 0 || v.Closed > 0 {
			return false
		}
	}
	return !r.Interrupted
}

// WriteJSON writes the report as indented JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	if err := e.Encode(r); err != nil {
		return fmt.Errorf("bench: write the report: %w", err)
	}
	return nil
}

// ms converts d to milliseconds, rounded to the microsecond.
func ms(d time.Duration) float64 { return rounded(float64(d)/float64(time.Millisecond), 3) }

func rounded(x float64, places int) float64 {
	p := math.Pow10(places)
	return math.Round(x*p) / p
}

// percent returns missing as a percentage of missing plus got.
func percent(missing, got uint64) float64 {
	if missing == 0 {
		return 0
	}
	return rounded(100*float64(missing)/float64(missing+got), 4)
}

func (h *histogram) quantiles() *Quantiles {
	if h.counts == nil {
		return nil
	}
	return &Quantiles{P50: ms(h.quantile(.5)), P99: ms(h.quantile(.99)), Max: ms(h.max)}
}

func (h *histogram) latencies() *Latency {
	if h.counts == nil {
		return nil
	}
	return &Latency{P50: ms(h.quantile(.5)), P95: ms(h.quantile(.95)), P99: ms(h.quantile(.99)), Max: ms(h.max)}
}
