//go:build e2e

package rewind_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// hlsFrames returns the numbers of the frames that the live playlist has.
func hlsFrames(t *testing.T, n fixture.Node) []int {
	t.Helper()
	var media strings.Builder
	for _, segment := range fixture.HLSOpen(t, n).Segments {
		media.WriteString(fixture.HLSGet(t, n, "", segment).Body)
	}
	return fixture.FrameNumbers(media.String())
}

func storedFrames(t *testing.T, n fixture.Node) []int {
	t.Helper()
	span := fixture.DVRSpans(t, n)[0]
	return fixture.FrameNumbers(fixture.DVROpen(t, n, fixture.DVRIndex+span.Query()).Media(t, n))
}

func TestSecondCameraLeavesTheFirstOnAir(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		publishFor(t, n, "demo/yard", 0, time.Minute)
		time.Sleep(3 * time.Second)
		fixture.HLSOpen(t, n)
		publishFor(t, n, "demo/gate", 10_000, time.Minute)
		time.Sleep(12 * time.Second)
		for output, frames := range map[string][]int{"HLS": hlsFrames(t, n), "DVR": storedFrames(t, n)} {
			if got := runs(frames); len(got) != 1 || slices.Max(frames) < 300 || slices.Max(frames) >= 10_000 {
				t.Errorf("%s: got %v, want one run of the first camera to beyond 300", output, got)
			}
		}
	})
}

func TestBackstageIsNotStored(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		set(t, n, "", `{"program":"slate"}`)
		publishFor(t, n, "demo/main", 10_000, time.Minute)
		slate := publishFor(t, n, "demo/slate", 0, 6*time.Second)
		time.Sleep(3 * time.Second)
		fixture.HLSOpen(t, n)
		slate.Wait()
		slate.Close()
		time.Sleep(6 * time.Second)
		if info := fixture.HLSGet(t, n, "", "/v1/rooms/demo/info").Body; !strings.Contains(info, `"live":false`) {
			t.Errorf("got %s, want a room that is not live", info)
		}
		if health := fixture.HLSGet(t, n, "", "/v1/rooms/demo/health").Body; !strings.Contains(health, "slate, is not live") {
			t.Errorf("got %.300s, want the absent program named", health)
		}
		for output, frames := range map[string][]int{"HLS": hlsFrames(t, n), "DVR": storedFrames(t, n)} {
			if len(frames) == 0 || slices.Max(frames) >= 10_000 {
				t.Errorf("%s: got %v, want only the slate", output, runs(frames))
			}
		}
	})
}

func TestCutToAnAbsentPublicationEndsTheVideo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		publishFor(t, n, "demo/main", 0, time.Minute)
		start := time.Now()
		time.Sleep(3 * time.Second)
		fixture.HLSOpen(t, n)
		set(t, n, "", `{"program":"slate"}`)
		last := int(30 * (time.Since(start) + 500*time.Millisecond).Seconds())
		time.Sleep(8 * time.Second)
		for output, frames := range map[string][]int{"HLS": hlsFrames(t, n), "DVR": storedFrames(t, n)} {
			if len(frames) == 0 || slices.Max(frames) > last {
				t.Errorf("%s: got %v, want frames up to %d", output, runs(frames), last)
			}
		}
	})
}

func TestCutShowsNothingFromBackstage(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		set(t, n, "", `{"program":"slate","public":true}`)
		publishFor(t, n, "demo/main", 0, time.Minute)
		start := time.Now()
		time.Sleep(3700 * time.Millisecond) // between two keyframes
		first := int(30 * time.Since(start).Seconds())
		set(t, n, "", `{"program":"main"}`)
		fixture.HLSOpen(t, n)
		time.Sleep(8 * time.Second)
		for output, frames := range map[string][]int{"HLS": hlsFrames(t, n), "DVR": storedFrames(t, n)} {
			if len(frames) == 0 || slices.Min(frames) < first {
				t.Errorf("%s: got %v, want frames from %d on", output, runs(frames), first)
			}
		}
	})
}
