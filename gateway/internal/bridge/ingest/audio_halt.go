package ingest

import (
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// minHalts has the shortest halt that is repaired, by protocol. A camera's sender reports correct shorter ones.
var minHalts = map[string]time.Duration{bridge.RTMP: 300 * time.Millisecond, bridge.SRT: 300 * time.Millisecond, bridge.RTSP: 900 * time.Millisecond}

const (
	// lagSpan is the time over which the least delayed frame of audio is found. It covers several batches.
	lagSpan = 3 * bridge.MaxBatch
	// maxLagError is how much that frame's delay varies while the audio keeps its pace.
	maxLagError = 40 * time.Millisecond
	// maxHeldFrames covers two spans.
	maxHeldFrames = 128
)

// haltRepair moves audio whose timestamps have stood still during a pause, as those of an encoder that
// counts its microphone's samples. Audio that is only late looks the same at first, but catches up with the
// video. So the frames after such a pause are held for two spans.
type haltRepair struct {
	minHalt time.Duration // 0 turns the repair off
	offset  time.Duration // added to the audio's times

	video, audio time.Duration    // the last DTS of each, with the offset; 0 before the first
	arrived      time.Duration    // when that audio came
	behind       time.Duration    // how far the last audio that was not held was behind the video
	lags         [2]time.Duration // the least from the audio's DTS to its arrival, in this span and the last
	spanEnd      time.Duration

	held     []bridge.Frame
	heldAt   time.Duration // the arrival of the first
	usualLag time.Duration // before that
}

// pass takes a frame, and calls write for those that are ready. now counts from the stream's start.
func (h *haltRepair) pass(f bridge.Frame, now time.Duration, write func(bridge.Frame)) {
	if len(h.held) > 0 && (now-h.heldAt >= 2*lagSpan || len(h.held) == maxHeldFrames) {
		if hasTwoSpans := h.spanEnd > h.heldAt+lagSpan; hasTwoSpans && h.lags[1]-h.lags[0] <= maxLagError {
			h.shift(h.lag() - h.usualLag)
		}
		h.release(write)
	}
	if f.Format.Video || h.minHalt == 0 {
		h.video = f.DTS
		write(f)
		return
	}
	// An encoder may correct its timestamps later.
	at := f.DTS + h.offset
	if jump := h.lag() - (now - at) + 2*bridge.MaxBatch; at-h.audio >= h.minHalt && jump > h.offset && at-h.video > h.offset/2 {
		h.offset = 0
	}
	f.PTS, f.DTS = f.PTS+h.offset, f.DTS+h.offset
	mayFollowHalt := len(h.held) > 0 || h.audio > 0 && now-h.arrived >= h.minHalt
	if len(h.held) == 0 {
		h.heldAt, h.usualLag = now, h.lag()
	}
	h.observe(f.DTS, now)
	if halt := now - f.DTS - h.usualLag; mayFollowHalt && halt >= h.minHalt && h.video-f.DTS-h.behind > halt*2/3 && len(f.Data) <= maxAudioFrame {
		h.held = append(h.held, f)
		return
	}
	h.behind = max(0, h.video-f.DTS)
	h.release(write)
	write(f)
}

func (h *haltRepair) lag() time.Duration { return min(h.lags[0], h.lags[1]) }

func (h *haltRepair) observe(dts, now time.Duration) {
	if h.audio == 0 {
		h.lags[0] = math.MaxInt64
	}
	if now >= h.spanEnd {
		h.lags, h.spanEnd = [2]time.Duration{math.MaxInt64, h.lags[0]}, now+lagSpan
	}
	h.lags[0], h.audio, h.arrived = min(h.lags[0], now-dts), dts, now
}

// shift moves the held frames and all later ones.
func (h *haltRepair) shift(by time.Duration) {
	h.offset, h.audio, h.lags = h.offset+by, h.audio+by, [2]time.Duration{h.usualLag, h.usualLag}
	for i := range h.held {
		h.held[i].PTS += by
		h.held[i].DTS += by
	}
}

// release writes the held frames.
func (h *haltRepair) release(write func(bridge.Frame)) {
	for _, f := range h.held {
		write(f)
	}
	h.held = nil
}
