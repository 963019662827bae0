package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/bench"
)

// figures holds the results of one generator step, in the units of the table.
type figures struct {
	Asked     int `json:"asked"`
	Connected int `json:"connected"`

	MicrosPerPacket  float64 `json:"us_per_packet"`
	Cores            float64 `json:"cores"`
	ViewersPerCore   float64 `json:"viewers_per_core"`
	KiBPerViewer     float64 `json:"kib_per_viewer"`
	KiBPerRoom       float64 `json:"kib_per_room"`
	AudioP99         float64 `json:"audio_p99_ms"`
	SmallRoomP99     float64 `json:"small_room_p99_ms,omitempty"` // of video; see load.smallRoom
	RequestedPercent float64 `json:"requested_percent"`           // of the packets, with a NACK
	LatencyP50       float64 `json:"latency_p50_ms"`
	LatencyP99       float64 `json:"latency_p99_ms"`
	LossPercent      float64 `json:"loss_percent"` // the worse of end to end and by sequence numbers
	JoinSeconds      float64 `json:"join_s"`
	KeyframeP99      float64 `json:"first_keyframe_p99_ms"`
	GeneratorCores   float64 `json:"generator_cores"`
	// GeneratorLimit explains why the generator was saturated. It is empty if it was
	// not.
	GeneratorLimit string `json:"generator_limit,omitempty"`
	// OtherLoad is the share of the server's core used by other processes.
	OtherLoad float64 `json:"other_load"`
	Profile   string  `json:"profile"`
	// Published is packets per second of the publisher.
	Published float64 `json:"published_per_s"`
	// Short is the percentage of published packets that were lost or arrived after the
	// measurement.
	Short float64 `json:"short_percent"`
	// QuickPercent is the share of packets with a latency of at most 10 ms. It is set
	// only for runs in several rooms.
	QuickPercent float64 `json:"quick_percent,omitempty"`

	// Figures of existing viewers during the joins, and of refused viewers.
	OthersP99     float64 `json:"others_p99_ms,omitempty"`
	OthersLoss    float64 `json:"others_loss_percent,omitempty"`
	Refused       int     `json:"refused,omitempty"`
	RefusedSilent int     `json:"refused_without_retry_after,omitempty"`
	RefusalP99    float64 `json:"refusal_p99_ms,omitempty"`
	Failed        int     `json:"failed,omitempty"` // joins that failed for another reason
}

const (
	briefWindow = time.Second
	settle      = 3 * time.Second
	// runTimeout is the time allowed in addition to the windows, for publishing,
	// joining and leaving.
	runTimeout = 90 * time.Second
)

// generate runs the load generator against srv. It returns the figures of each step and
// the raw report.
func generate(ctx context.Context, generator string, srv *server, o options, l load, window time.Duration) ([]figures, json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout+time.Duration(len(l.viewers))*(window+settle))
	defer cancel()
	command := append([]string{generator}, arguments(srv, o, l, window)...)
	if l.link != "" {
		command = besideProcess(srv.pid, command)
	}
	cmd := pinned(ctx, o.loadCore, command)
	var out bytes.Buffer
	output := newTail()
	cmd.Stdout, cmd.Stderr = &out, output
	failed := cmd.Run()
	if ctx.Err() != nil {
		return nil, nil, fmt.Errorf("paired: load generator: %w\n%s", ctx.Err(), output)
	}
	// The generator also exits non-zero when some viewers were not served, which may be
	// the subject of the measurement. Only a missing report is an error.
	steps, err := read(out.Bytes(), len(l.viewers))
	if err != nil {
		return nil, nil, fmt.Errorf("%w\n%s", errors.Join(err, failed), output)
	}
	return steps, out.Bytes(), nil
}

func arguments(srv *server, o options, l load, window time.Duration) []string {
	var viewers []string
	for _, n := range l.viewers {
		viewers = append(viewers, strconv.Itoa(n))
	}
	switch {
	case l.call > 0:
		srv = srv.room("{room}/p{publisher}")
	case l.rooms > 0:
		srv = srv.room("{room}")
	}
	args := []string{
		"bench", "--whip", srv.whip, "--whep", srv.whep, "--viewers", strings.Join(viewers, ","),
		"--duration", window.String(), "--settle", (settle + l.extraSettle).String(), "--json",
		"--server-pid", strconv.Itoa(srv.pid), "--server-core", strconv.Itoa(o.serverCore),
	}
	if !l.plain {
		args = append(args, "--browser")
	}
	for _, flag := range []struct {
		name  string
		value int
	}{{"--rooms", l.rooms}, {"--call", l.call}, {"--bitrate", l.bitrate}, {"--fps", l.frameRate}, {"--sample", l.sample}, {"--loss", l.loss}} {
		if flag.value > 0 {
			args = append(args, flag.name, strconv.Itoa(flag.value))
		}
	}
	if l.noAudio {
		args = append(args, "--no-audio")
	}
	if l.profiles != "" {
		args = append(args, "--srtp", l.profiles)
	}
	if l.spacing > 0 {
		args = append(args, "--spacing", l.spacing.String())
	}
	if l.ramp > 0 {
		args = append(args, "--ramp", strconv.FormatFloat(l.ramp, 'f', -1, 64))
	}
	if l.atOnce {
		args = append(args, "--parallel", viewers[len(viewers)-1])
	}
	return args
}

// read parses a report and returns the figures of each step.
func read(report []byte, steps int) ([]figures, error) {
	var r bench.Report
	if err := json.Unmarshal(report, &r); err != nil {
		return nil, fmt.Errorf("paired: report of the load generator: %w", err)
	}
	if len(r.Steps) != steps || r.Interrupted {
		return nil, fmt.Errorf("paired: the load generator reports %d of %d steps", len(r.Steps), steps)
	}
	var list []figures
	for i := range r.Steps {
		f, err := figuresOf(&r.Steps[i])
		if err != nil {
			return nil, err
		}
		list = append(list, f)
	}
	return list, nil
}

func figuresOf(s *bench.Step) (figures, error) {
	if s.Server == nil || s.Media.Latency == nil || s.Server.CPUPerPacket == 0 {
		return figures{}, fmt.Errorf("paired: no media was measured; %d of %d viewers connected %v", s.Viewers.Connected, s.Viewers.Asked, s.Join.Failures)
	}
	f := figures{
		Asked: s.Viewers.Asked, Connected: s.Viewers.Connected, Refused: s.Viewers.Refused, Failed: s.Viewers.Failed,
		MicrosPerPacket: s.Server.CPUPerPacket, Cores: s.Server.Cores, ViewersPerCore: s.Server.ViewersPerCore, KiBPerViewer: s.Server.RSSPerViewer,
		LatencyP50: s.Media.Latency.P50, LatencyP99: s.Media.Latency.P99, LossPercent: s.Media.Loss,
		JoinSeconds: s.Join.Seconds, GeneratorCores: s.Generator.Cores, GeneratorLimit: s.Generator.Limit,
		Profile: s.Profile, Published: s.Media.Published,
		RefusedSilent: s.Viewers.Refused - s.Join.RetryAfter,
		KiBPerRoom:    s.Server.RSSPerRoom, RequestedPercent: 100 * float64(s.Media.Requested) / float64(s.Media.Packets),
	}
	if s.Media.AudioLatency != nil {
		f.AudioP99 = s.Media.AudioLatency.P99
	}
	if s.Media.StampLoss != nil {
		f.LossPercent = max(f.LossPercent, *s.Media.StampLoss)
	}
	if s.Media.Short != nil {
		f.Short = *s.Media.Short
	}
	if s.Server.CoreBusy != nil {
		f.OtherLoad = max(0, *s.Server.CoreBusy-s.Server.Cores)
	}
	if o := s.Join.Others; o != nil && o.Latency != nil {
		f.OthersP99, f.OthersLoss = o.Latency.P99, max(o.Loss, o.StampLoss)
	}
	if s.Join.FirstKeyframe != nil {
		f.KeyframeP99 = s.Join.FirstKeyframe.P99
	}
	if s.Join.Refusal != nil {
		f.RefusalP99 = s.Join.Refusal.P99
	}
	return f, nil
}
