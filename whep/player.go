package whep

import (
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// requestPause is the silence that ends a series of keyframe requests. A failing
	// decoder sends several a second; some healthy clients send one every three
	// seconds.
	requestPause = 2500 * time.Millisecond
	// decodeTime is how long requests may go on after a keyframe was sent.
	decodeTime = 1500 * time.Millisecond
)

// playerWatch detects a viewer that cannot decode its video. The reason is the H264 profile if
// the viewer's offer lacks that, and keyframes do not stop its keyframe requests.
type playerWatch struct {
	// isEncrypted reports whether the media is encrypted end to end. A viewer without the key
	// then behaves like one whose decoder fails.
	isEncrypted func() bool

	mu       sync.Mutex // guards the fields below
	media    *egress.Viewer
	section  negotiate.ViewerSection
	requests requestSeries
	decoding decodingWatch
}

func (w *playerWatch) connected(media *egress.Viewer, sections []negotiate.ViewerSection) {
	if i := slices.IndexFunc(sections, func(s negotiate.ViewerSection) bool { return s.Kind == "video" }); i >= 0 {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.media, w.section = media, sections[i]
	}
}

// diagnose returns the cause of the subscription, or else that of the player.
func (w *playerWatch) diagnose(sub *sfu.Subscription, now time.Time) diagnosis.Cause {
	trouble := sub.Diagnose(now)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.media == nil {
		return diagnosis.Cause(trouble)
	}
	stats := w.media.Stats()
	isFailing := w.decoding.observe(now, stats)
	if trouble != "" { // it accounts for the requests
		w.decoding.reset()
		return diagnosis.Cause(trouble)
	}
	if !w.requests.active(now, stats.KeyframeRequests) {
		return ""
	}
	codec, keyframe := sub.Video()
	switch {
	case w.requests.unsatisfied(stats.FirstVideo, keyframe) && w.section.LacksProfile(codec):
		return diagnosis.CauseProfile
	case isFailing && !w.isEncrypted():
		return diagnosis.CauseDecodeFailed
	}
	return ""
}

// requestSeries follows a viewer's keyframe requests, which are counted about once a second.
type requestSeries struct {
	count       uint64
	first, last time.Time // when the count rose in this series
	served      time.Time // when the viewer got a keyframe in this series; zero: not yet
}

// active takes the number of requests so far and reports whether a series is going on.
func (r *requestSeries) active(now time.Time, count uint64) bool {
	if count != r.count {
		if now.Sub(r.last) > requestPause {
			r.first, r.served = now, time.Time{}
		}
		r.count, r.last = count, now
	}
	return now.Sub(r.last) <= requestPause
}

// unsatisfied reports whether the series has outlasted a keyframe. The viewer's first video
// packet, sent at joined, begins a keyframe too.
func (r *requestSeries) unsatisfied(joined, keyframe time.Time) bool {
	switch {
	case joined.IsZero(), !r.served.IsZero():
	case keyframe.After(r.first), r.first.Sub(joined) < decodeTime:
		r.served = slices.MaxFunc([]time.Time{r.first, joined, keyframe}, time.Time.Compare)
	}
	return !r.served.IsZero() && r.last.Sub(r.served) > decodeTime
}
