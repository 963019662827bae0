package cluster_test

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/sfu"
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

// The primary encoder dies without closing its session, and is started again. One viewer is on
// the room's owner, and one on an edge.
func TestBackupTakesOverAndYields(t *testing.T) {
	t.Parallel()
	const keyframeWait = time.Second
	sim.Run(t, func(t *testing.T) {
		nodes, vp8 := fixture.StartNodes(t, 2, fixture.WithRelayAlways), fixture.CodecNamed(t, "VP8")
		if resp := nodes[0].Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"room","backup":"spare"}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		var killed atomic.Bool
		primary, spare := vp8, vp8
		primary.Frame = func(n int, key bool) []byte {
			if killed.Load() {
				<-t.Context().Done()
			}
			return vp8.Frame(n, key)
		}
		spare.Frame = func(n int, key bool) []byte { return vp8.Frame(sourceSpacing+n, key) }
		gatewaytest.Publish(t, nodes[0].URL(), "room", keyframeInterval, primary)
		fixture.AwaitRegionRoom(t, nodes)
		gatewaytest.Publish(t, nodes[0].URL(), "room/spare", keyframeInterval, spare)
		var viewers []*gatewaytest.Viewer
		for _, n := range nodes {
			v, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
			fixture.FollowFrames(t, v, &last, 1)
			viewers = append(viewers, v)
		}
		wantSource := func(source int, earliest, latest time.Duration) {
			t.Helper()
			start := time.Now()
			for i, v := range viewers {
				at, _ := awaitSource(t, v, source)
				if took := at.Sub(start); took < earliest || took > latest {
					t.Errorf("the viewer on %s got source %d after %v, want %v to %v", nodes[i].Name(), source, took, earliest, latest)
				}
			}
		}
		killed.Store(true)
		killedAt := time.Now()
		wantSource(1, 0, 1500*time.Millisecond+keyframeWait)
		time.Sleep(time.Until(killedAt.Add(2500 * time.Millisecond))) // until the silent session may be replaced
		gatewaytest.Publish(t, nodes[0].URL(), "room", keyframeInterval, vp8)
		wantSource(0, 10*time.Second, 15*time.Second)
	})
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
