//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	// readClock is the time that the page's clock shows, on the nearest day.
	readClock = `[-1, 0, 1].map((days) => Date.parse(new Date(Date.now() + days * 864e5).toDateString() + ' ' +
		/\d+:\d\d:\d\d(\s[AP]M)?/.exec(q('#position').textContent)?.[0].replace(/\s/, ' '))).find((time) => Math.abs(time - Date.now()) < 432e5)`
	// recordSightings collects each presented frame of DVR video with the clock, after the probe has read the frame.
	// The previous picture stays during a seek.
	recordSightings = `void (window.sightings = [], q('#video').onemptied = () => { window.isNewSource = true; }, q('#video').onseeked = () => { window.isNewSource = false; },
	q('#video').requestVideoFrameCallback(function record() {
		if (q('#video').src.includes('/dvr/') && !(q('#video').seeking && !window.isNewSource) && getComputedStyle(q('#video')).filter === 'none')
			sightings.push({frame: ` + lastFrame + `, clock: ` + readClock + `});
		q('#video').requestVideoFrameCallback(record);
	}))`
	maxClockError = 2 * time.Second
)

const takeFrameTime = time.Second / 25

// take is one connection of the encoder.
type take struct {
	first, last int           // the numbers of its frames; filler repeats a later one
	position    time.Duration // of the first in the show's playlist
}

type segment struct {
	position time.Duration
	date     time.Time
}

// segments reads the show's playlist. Its dates follow the node's clock, and so differ from the durations on a busy machine.
func (s show) segments() (list []segment) {
	s.t.Helper()
	index := strings.Fields(s.Call("GET", "/dvr/show/index.m3u8?from=1h&to=now", ""))
	var next segment
	for line := range strings.FieldsSeq(s.Call("GET", "/dvr/show/"+index[len(index)-1], "")) {
		var err error
		switch tag, value, _ := strings.Cut(line, ":"); tag {
		case "#EXT-X-PROGRAM-DATE-TIME":
			next.date, err = time.Parse(time.RFC3339, value)
		case "#EXTINF":
			var duration time.Duration
			duration, err = time.ParseDuration(strings.Replace(value, ",", "s", 1))
			list = append(list, next)
			next = segment{next.position + duration, next.date.Add(duration)}
		}
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return list
}

// timeOf returns the stored time of a frame, or false for filler.
func timeOf(takes []take, segments []segment, frame int) (time.Time, bool) {
	for _, take := range takes {
		position := take.position + time.Duration(frame-take.first)*takeFrameTime
		for _, s := range slices.Backward(segments) {
			if take.first <= frame && frame <= take.last && s.position <= position {
				return s.date.Add(position - s.position), true
			}
		}
	}
	return time.Time{}, false
}

// publishTake returns once 500 frames are stored. It locates them without a browser, by a keyframe that begins a segment.
func (s show) publishTake(first, height int, x264 string) (take, func()) {
	s.t.Helper()
	began := time.Now()
	stop := s.encode(fmt.Sprintf(`-re -f lavfi -i color=size=416x%d:rate=25 -re -f lavfi -i sine -vf %s -c:v libx264 -pix_fmt yuv420p %s -c:a aac`,
		height, gatewaytest.BarcodeFilter(first), x264))
	from := s.awaitStored(1, time.Second).From
	for length := began.Add(22 * time.Second).Sub(from); ; {
		length = s.awaitStored(1, length).To.Sub(from) + time.Second
		segments := s.segments()
		last := segments[len(segments)-1]
		if number := s.firstFrame(span{From: last.date.Add(400 * time.Millisecond)}); number >= first+500 { // a clip begins at the keyframe before
			return take{first, number, last.position - time.Duration(number-first)*takeFrameTime}, stop
		}
	}
}

// checkSightings returns the largest difference of a frame from the clock, among those since the list was emptied.
func (s show) checkSightings(what string, p harness.Page, takes []take) (worst time.Duration) {
	s.t.Helper()
	var sightings []struct{ Frame, Clock int64 }
	p.Run(`sightings`, &sightings)
	segments := s.segments()
	for _, seen := range sightings {
		at, ok := timeOf(takes, segments, int(seen.Frame))
		if difference := at.Sub(time.UnixMilli(seen.Clock)); ok && difference.Abs() > worst.Abs() {
			worst = difference
		}
	}
	if worst.Abs() > maxClockError {
		s.t.Errorf("%s: got a frame %v from the clock, want at most %v: %v", what, worst, maxClockError, sightings[:min(len(sightings), 8)])
	}
	return worst
}

// The node neither embeds hls.js nor has a source for it.
func TestE2ESeeksWithoutHLSJS(t *testing.T) {
	program := []string{harness.BuildWithoutHLSJS(t)}
	for name, x264 := range map[string]string{"low latency": "-preset ultrafast -tune zerolatency -g 50", "x264 defaults": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startShowOf(t, program, `"public":true,"transcode":"off"`)
			before, stop := s.publishTake(100, 64, x264)
			stop()
			<-time.After(3 * time.Second) // the outage
			after, _ := s.publishTake(1200, 96, x264)
			after.last = 1 << gatewaytest.BarcodeBits
			takes := []take{before, after}
			segments := s.segments()
			from := segments[0].date

			s.logPlaylistsOnFailure()
			p := s.watch("/play/show")
			p.WaitText("#go-live", "Live")
			p.Run(recordSightings, nil)
			var differences []time.Duration
			for _, frame := range []int{420, 160, 1270, 510, 1340, 310, 110, 1400, 240, 570} {
				at, _ := timeOf(takes, segments, frame)
				s.awaitSpans(1, "a time that is not too near to live", func(span) bool { return time.Since(at) > 19*time.Second })
				p.Run(fmt.Sprintf(`Object.assign(q('#seek'), {value: %v}).dispatchEvent(new Event('change')), void (sightings = [])`, at.Sub(from).Seconds()), nil)
				p.Until(`sightings.length > 20`)
				what := fmt.Sprint("a seek to the frame ", frame)
				differences = append(differences, s.checkSightings(what, p, takes))
				if got, _ := timeOf(takes, segments, int(p.Number(`sightings[0].frame`))); got.Sub(at).Abs() > maxClockError {
					t.Errorf("%s: got one that is %v from it", what, got.Sub(at))
				}
			}
			t.Log("the largest difference from the clock after each seek: ", differences)

			p.Until(fmt.Sprintf(`%s > %d`, lastFrame, after.first+50))
			t.Log("across the reconnect: ", s.checkSightings("across the reconnect", p, takes))

			var end time.Time
			p.Run(`new URL(q('#video').src).searchParams.get('to')`, &end)
			p.Run(`void (q('#video').currentTime = q('#video').duration - 2)`, nil)
			p.Until(fmt.Sprintf(`!q('#video').seeking && %s > %d`, readClock, end.Add(-4*time.Second).UnixMilli()))
			p.Run(`void (sightings = [])`, nil)
			p.Until(fmt.Sprintf(`sightings.at(-1)?.clock > %d`, end.Add(2*time.Second).UnixMilli()))
			t.Log("into the next range: ", s.checkSightings("into the next range", p, takes))
			harness.CheckNoPageErrors(t, p.Page)
		})
	}
	t.Run("silent host", func(t *testing.T) { checkSilentHost(t, program) })
}

func checkSilentHost(t *testing.T, program []string) {
	t.Helper()
	t.Parallel()
	cdn := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(cdn.Close)
	s := startShowOf(t, program, `"public":false`, "--hlsjs-url", cdn.URL+"/hls.min.js")
	stop := s.publish(0)
	stored := s.awaitStored(1, 3*time.Second)
	s.end(1, stop)

	// The seek must not wait for the timer that gives up on the host.
	p := s.watch("/play/show#token=watch-key")
	p.Run(`((set) => { window.setTimeout = (run, ms, arg) => (ms === 5000 ? 0 : set(run, ms, arg)); })(setTimeout)`, nil)
	checkFrame(t, "Watch replay", firstFrameAfter(p, func() { p.Click("#replay") }), stored.first)
	p.WaitText("#replay", "Watch replay")

	for prelude, reason := range map[string]string{
		`q('#video').canPlayType = () => ''`:                                "hls.js could not be loaded",
		`Object.defineProperty(q('#video'), 'duration', {value: Infinity})`: "cannot seek",
	} {
		p := s.watch("/play/show#token=watch-key")
		p.Run("void ("+prelude+")", nil)
		p.Click("#replay")
		p.WaitText("#notice-title", "Rewinding is not available.")
		p.WaitText("#notice-detail", reason)
		p.Until(`q('#position').textContent === ''`)
		p.SaveScreenshot("rewind-unavailable")
		p.Click("#go-live")
		p.WaitText("#state", "Offline")
	}
}
