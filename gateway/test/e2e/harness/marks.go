//go:build e2e && linux

package harness

import (
	_ "embed" // the script
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

//go:embed testdata/marks.js
var marksScript string

// WatchMarks starts to record the marks of a playing stream: once a second, a flash of the top
// left pixel and a beep.
func WatchMarks(page *gatewaytest.Page) { page.Eval(marksScript, nil) }

// PlayMarks plays a room with sound, and records its marks.
func PlayMarks(browser *gatewaytest.Browser, base, room string) *gatewaytest.Page {
	page := browser.Open(base+"/embed/"+room+"?muted=0", gatewaytest.PageOptions{Light: true})
	page.Resize(200, 120) // less to draw
	page.Wait("video", JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > 0 })
	WatchMarks(page)
	return page
}

// MarkOffsets returns how long after its flash each beep was played, for each window of a period.
func MarkOffsets(page *gatewaytest.Page, from time.Time, length, window time.Duration) [][]time.Duration {
	beeps, windows := marks(page, "beeps", from), make([][]time.Duration, length/window)
	for _, flash := range marks(page, "flashes", from) {
		if i, _ := slices.BinarySearch(beeps, flash-time.Second/2); flash < length && i < len(beeps) && beeps[i] < flash+time.Second/2 {
			windows[flash/window] = append(windows[flash/window], beeps[i]-flash)
		}
	}
	return windows
}

// AwaitMarkOffsets waits for the first n flashes since from that have a beep, and returns how long
// after each its beep was played.
func AwaitMarkOffsets(t *testing.T, page *gatewaytest.Page, from time.Time, n int) (offsets []time.Duration) {
	t.Helper()
	const forever = time.Hour
	for deadline := from.Add(time.Duration(n)*time.Second + JoinLimit); len(offsets) < n; {
		if time.Now().After(deadline) {
			t.Fatalf("%s: timed out with %d of %d marks", page.URL, len(offsets), n)
		}
		Pause(t, 250*time.Millisecond)
		offsets = MarkOffsets(page, from, forever, forever)[0]
	}
	return offsets[:n]
}

// MarkLag returns the median time by which a page has played its "flashes" or "beeps" after another
// page. Both must have played some since from, and be less than half a second apart.
func MarkLag(page, other *gatewaytest.Page, kind string, from time.Time) time.Duration {
	ours, theirs := marks(page, kind, from), marks(other, kind, from)
	var lags []time.Duration
	for i := range min(len(ours), len(theirs)) {
		lag := ours[i] - theirs[i]
		lags = append(lags, lag-lag.Round(time.Second)) // one page may have a mark more
	}
	return Percentile(lags, 50)
}

// marks returns when a page played its "flashes" or "beeps", as times since from.
func marks(page *gatewaytest.Page, kind string, from time.Time) (times []time.Duration) {
	var all []float64
	page.Eval("marks."+kind, &all)
	for _, ms := range all {
		if at := time.UnixMilli(int64(ms)).Sub(from); at >= 0 {
			times = append(times, at)
		}
	}
	return times
}
