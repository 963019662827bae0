package whep

import (
	"fmt"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// Latency is a viewer's choice between low delay and smooth playback. A session keeps the
// one that it began with.
type Latency string

// The values of Latency, and of the query parameter "latency" of a POST.
const (
	LatencyAuto   Latency = "auto"   // the player's buffer, which grows on a lossy link, or the publisher's playout delay
	LatencyLowest Latency = "lowest" // each frame is shown as soon as it is decoded
	LatencySmooth Latency = "smooth" // the player keeps a longer buffer against jitter
)

const (
	latencyParameter = "latency"
	// smoothBuffer covers 200 ms of jitter, for a packet and for its retransmission, and the
	// error that jitter causes in the browser's estimate of when a frame should arrive.
	smoothBuffer = 600 * time.Millisecond
	// maxSmoothBuffer is libwebrtc's own limit. A lower one would override its lip sync.
	maxSmoothBuffer = 10 * time.Second
)

// Valid reports whether l is one of the three values.
func (l Latency) Valid() bool { return l == LatencyAuto || l == LatencyLowest || l == LatencySmooth }

// latencyOf returns the latency of a new session. The room's setting is for its audience, so
// it leaves out the sessions of a budget, whose users are talking to each other.
func (e *Endpoint) latencyOf(room string, q offerQuery) Latency {
	switch {
	case q.latency != "":
		return q.latency
	case q.budget == "" && e.RoomLatency != nil:
		return e.RoomLatency(room)
	}
	return LatencyAuto
}

// playoutDelay returns the limits of the player's buffer, or false if l sets none.
func (l Latency) playoutDelay() (least, most time.Duration, ok bool) {
	if l == LatencySmooth {
		return smoothBuffer, maxSmoothBuffer, true
	}
	return 0, 0, l == LatencyLowest
}

// setHeader tells the player its jitter buffer target. Audio has no playout-delay extension.
func (l Latency) setHeader(h http.Header) {
	if least, _, ok := l.playoutDelay(); ok {
		h.Set("Sluice-Latency", fmt.Sprintf("%s;buffer=%d", l, least.Milliseconds()))
	}
}

// retimesStart reports whether a session needs [egress.Stream.RetimeStart]. With smooth, its buffer
// depends on that. With auto, a browser needs it to hold the picture back for the sound. Browsers
// are the players that negotiate the playout delay.
func (l Latency) retimesStart(q offerQuery, sections []negotiate.ViewerSection) bool {
	switch {
	case l == LatencySmooth:
		return true
	case l == LatencyLowest, q.budget != "":
		return false
	}
	var hasAudio, isBrowser bool
	for _, s := range sections {
		hasAudio = hasAudio || s.Kind == "audio"
		isBrowser = isBrowser || s.Extensions[packet.ExtensionPlayoutDelay] != 0
	}
	return hasAudio && isBrowser
}

// apply sets up a viewer's video stream, which may be nil.
func (l Latency) apply(video *egress.Stream, q offerQuery, retime bool) {
	if video == nil {
		return
	}
	if retime {
		video.RetimeStart()
	}
	if l != LatencyLowest && q.budget == "" && !q.resumed {
		video.ProtectNextKeyframe()
	}
	if least, most, ok := l.playoutDelay(); ok {
		video.SetPlayoutDelay(least, most)
	} else if q.budget == "" { // in a call, delay is worse than a short freeze
		video.AdaptPlayoutDelay()
	}
}
