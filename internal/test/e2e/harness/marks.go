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
