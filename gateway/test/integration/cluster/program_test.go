package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// sourceSpacing separates the frame numbers of two sources.
const sourceSpacing = 1 << 20

// awaitSource reads frames until one is from a source. It returns when that frame arrived, and
// the longest pause before it.
func awaitSource(t *testing.T, v *gatewaytest.Viewer, source int) (at time.Time, pause time.Duration) {
	t.Helper()
	start, f := time.Now(), fixture.NextFrame(t, v)
	for f.Number/sourceSpacing != source {
		if time.Since(start) > testwait.HangGuard {
			t.Fatalf("got no frame of source %d", source)
		}
		next := fixture.NextFrame(t, v)
		pause, f = max(pause, next.At.Sub(f.At)), next
	}
	return f.At, pause
}

// Cuts between two publishers that honour keyframe requests reach a viewer promptly.
func TestCutsArrivePromptly(t *testing.T) {
	t.Parallel()
	const (
		cutFreeze, cutLimit = 200 * time.Millisecond, 100 * time.Millisecond // for any cut, and for the median
		// A publisher gets at most two keyframe requests a second, and every second cut goes to it.
		cutPace = 260 * time.Millisecond
	)
	sim.Run(t, func(t *testing.T) {
		n, h264, names := fixture.Start(t), fixture.CodecNamed(t, "H264"), []string{"one", "two"}
		if _, err := n.Rooms().Create("cuts", sfu.Settings{Program: names[0]}); err != nil {
			t.Fatal(err)
		}
		for source, name := range names {
			film := gatewaytest.Film{Audio: [][]byte{fixture.CodecNamed(t, "opus").Frame(0, false)}}
			for i := range keyframeInterval {
				film.Video = append(film.Video, h264.Frame(source*sourceSpacing+i, i == 0)...)
			}
			gatewaytest.PublishFilm(t, n.URL()+"/whip/cuts/"+name, film)
		}
		fixture.WaitLive(t, n.URL(), "cuts")
		v := gatewaytest.View(t, n.URL(), "cuts", h264)
		time.Sleep(time.Second)
		var arrivals []time.Duration
		for i := range testwait.Size(14, 140) {
			time.Sleep(cutPace + time.Duration(i%7)*10*time.Millisecond) // vary the phase relative to frames
			to, start := (i+1)%2, time.Now()
			if _, err := n.Rooms().Update("cuts", sfu.Settings{Program: names[to]}); err != nil {
				t.Fatal(err)
			}
			at, pause := awaitSource(t, v, to)
			if pause > cutFreeze {
				t.Errorf("cut %d: got a pause of %v, want at most %v", i, pause, cutFreeze)
			}
			arrivals = append(arrivals, at.Sub(start))
		}
		slices.Sort(arrivals)
		if median := arrivals[len(arrivals)/2]; median > cutLimit {
			t.Errorf("the median cut took %v, want at most %v", median, cutLimit)
		}
	})
}
