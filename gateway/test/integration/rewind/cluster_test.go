//go:build e2e

package rewind_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestSpanContinuesAcrossDrain follows one growing playlist on a third node while the room moves.
func TestSpanContinuesAcrossDrain(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, nodes[0], "demo", "", fixture.NumberedVideo(0), fixture.HLSAudio())
		time.Sleep(15500 * time.Millisecond)
		p := fixture.DVROpen(t, nodes[2], fixture.DVRIndex)
		drained := nodes[0].Drain(time.Minute)
		for range 100 {
			time.Sleep(250 * time.Millisecond)
			p = fixture.DVRLoad(t, nodes[2], p.Path)
			if p.IsComplete() {
				t.Fatalf("the playlist has ended:\n%s", p.Text)
			}
		}
		<-drained
		for _, n := range nodes {
			spans := fixture.DVRSpans(t, n)
			if len(spans) != 1 || n.OwnerOf("demo") == "n1" {
				t.Fatalf("%s: got %+v and the owner %s, want one span and a move", n.Name(), spans, n.OwnerOf("demo"))
			}
			clip := fixture.HLSGet(t, n, "", fixture.DVRClip+spans[0].Query()).Body
			// The new owner begins with a keyframe, and so repeats the frames since then.
			for _, media := range []string{p.Media(t, n), clip} {
				frames := fixture.FrameNumbers(media)
				distinct := slices.Compact(slices.Sorted(slices.Values(frames)))
				if len(runs(distinct)) != 1 || frames[0] != 0 || len(distinct) < 30*30 || len(runs(frames)) > 2 || len(frames)-len(distinct) >= 30 {
					t.Errorf("%s: got the frames %v, want all of more than 30 s, and less than a GOP twice", n.Name(), runs(frames))
				}
			}
			wantNoAddedTime(t, clip)
		}
	})
}

// wantNoAddedTime requires that a clip's last frame is shown when its number says.
func wantNoAddedTime(t *testing.T, clip string) {
	t.Helper()
	movie, err := mp4.Read(strings.NewReader(clip), int64(len(clip)))
	if err != nil {
		t.Fatal(err)
	}
	var last time.Duration
	for _, s := range movie.Samples {
		if s.Track == 0 {
			last = max(last, s.Time)
		}
	}
	if want := time.Duration(slices.Max(fixture.FrameNumbers(clip))) * time.Second / 30; (last - want).Abs() > 40*time.Millisecond {
		t.Errorf("got the last frame at %v, want it at %v", last, want)
	}
}

// TestNodeDown loses the node that holds the first of two spans.
func TestNodeDown(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", dvrRoom)
		publisher := fixture.HLSPublish(t, nodes[0], "demo", "", fixture.NumberedVideo(0))
		time.Sleep(15 * time.Second)
		first := fixture.DVRSpans(t, nodes[2])[0]
		file := fixture.DVROpen(t, nodes[2], fixture.DVRIndex).Segments[0]
		publisher.Close()
		time.Sleep(5 * time.Second) // for the last piece
		thaw := nodes[0].Host().Freeze()
		gatewaytest.Eventually(t, "the owner is dead", func() bool {
			owner, _ := nodes[1].Registry().Member("n1")
			return owner.State == cluster.Dead
		})
		time.Sleep(5 * time.Second)
		fixture.HLSPublish(t, nodes[1], "demo", "", fixture.NumberedVideo(10_000))
		time.Sleep(15 * time.Second)

		for _, path := range []string{fixture.DVRIndex + first.Query(), fixture.DVRClip + first.Query(), file} {
			fixture.HLSGet(t, nodes[2], "node-unreachable", path)
		}
		if list := fixture.HLSGet(t, nodes[2], "", fixture.DVRList).Body; !strings.Contains(list, `"unreachable":["n1"]`) {
			t.Errorf("got %s, want n1 unreachable", list)
		}
		if frames := fixture.FrameNumbers(fixture.DVROpen(t, nodes[2], fixture.DVRIndex).Media(t, nodes[2])); !slices.Contains(frames, 10_000) {
			t.Errorf("got the frames %v, want the second span", runs(frames))
		}
		thaw()
		gatewaytest.Eventually(t, "both spans are back", func() bool { return len(fixture.DVRSpans(t, nodes[2])) == 2 })
		fixture.HLSGet(t, nodes[2], "", file)
	})
}

// TestCutOffNodeExpiresNothing raises keep while the node that holds the past cannot learn of it.
func TestCutOffNodeExpiresNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", `{"name":"demo","hls":true,"dvr":{"keep":60}}`)
		p := publishFor(t, nodes[0], "demo", 0, 10*time.Second)
		time.Sleep(10 * time.Second)
		p.Close()
		time.Sleep(35 * time.Second)
		healOutgoing, healIncoming := nodes[0].Host().CutOutgoing(), nodes[0].Host().CutIncoming()
		time.Sleep(8 * time.Second)
		set(t, nodes[1], "", `{"dvr":{"keep":3600}}`)
		time.Sleep(4 * time.Minute)
		healOutgoing()
		healIncoming()
		awaitSettings(t, nodes)
		if spans := fixture.DVRSpans(t, nodes[0]); len(spans) != 1 {
			t.Errorf("got the spans %+v, want the show", spans)
		}
	})
}

// TestCutOffOwnerStoresNothingAsPublic closes the room on the other nodes, and opens it after the partition.
func TestCutOffOwnerStoresNothingAsPublic(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR, fixture.WithKeys(t))
		nodes[0].CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true,"public":true,"dvr":{"viewers":true}}`)
		video := fixture.NumberedVideo(0)
		p := fixture.HLSPublish(t, nodes[0], "demo", "publish-key", video)
		time.Sleep(10 * time.Second)
		healOutgoing, healIncoming := nodes[0].Host().CutOutgoing(), nodes[0].Host().CutIncoming()
		time.Sleep(8 * time.Second)
		set(t, nodes[1], "all-admin-key", `{"public":false,"locked":true}`)
		closedAt := video.Sent()
		time.Sleep(15 * time.Second)
		healOutgoing()
		healIncoming()
		awaitSettings(t, nodes)
		p.Close()
		time.Sleep(10 * time.Second)
		set(t, nodes[1], "all-admin-key", `{"public":true,"locked":false}`)
		awaitSettings(t, nodes)

		framesFor := func(headers ...string) (frames []int) {
			for _, span := range fixture.DVRSpans(t, nodes[1], headers...) {
				frames = append(frames, fixture.FrameNumbers(fixture.HLSGet(t, nodes[1], "", fixture.DVRClip+span.Query(), headers...).Body)...)
			}
			return frames
		}
		if frames := framesFor(); len(frames) == 0 || slices.Max(frames) >= closedAt {
			t.Errorf("an anonymous caller got the frames %v, want some before %d and none after", runs(frames), closedAt)
		}
		if frames := framesFor(fixture.BearerOf(fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Record, auth.Subscribe)))...); !slices.Contains(frames, closedAt+300) {
			t.Errorf("a caller with record got the frames %v, want those of the partition too", runs(frames))
		}
	})
}

// A new owner begins with the last keyframe, and reads it for a moment before it stores it.
func TestMoveBringsNothingErasedBack(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{-time.Second, 0, 300 * time.Millisecond, 600 * time.Millisecond, time.Second} {
		t.Run("erasure after "+delay.String(), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
				nodes[0].CreateRoom(t, "", dvrRoom)
				video := videoWithKeyframesAt(0, 2, 4, 10, 20, 22, 24, 26)
				fixture.HLSPublish(t, nodes[0], "demo", "", video)
				time.Sleep(13 * time.Second)
				room, erased := fixture.Room{T: t, Node: nodes[0]}, 0
				steps := []func(){
					func() { room.Call("", http.MethodPost, "/v1/rooms/demo/move", "", `{"to":"n2"}`) },
					func() { time.Sleep(delay.Abs()) },
					func() { erased = video.Sent(); room.Call("", http.MethodDelete, fixture.DVRList, "", "") },
				}
				if delay < 0 {
					slices.Reverse(steps)
				}
				for _, step := range steps {
					step()
				}
				time.Sleep(25 * time.Second)
				if frames := fixture.FrameNumbers(fixture.DVROpen(t, nodes[2], fixture.DVRIndex).Media(t, nodes[2])); len(frames) == 0 || slices.Min(frames) < erased {
					t.Errorf("got the frames %v, want only those from %d on", runs(frames), erased)
				}
			})
		})
	}
}

// TestNodeDownShortensNothing loses the node that holds the middle of a span.
func TestNodeDownShortensNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, nodes[0], "demo", "", fixture.NumberedVideo(0))
		for _, to := range []string{`{"to":"n2"}`, `{"to":"n1"}`} {
			time.Sleep(15 * time.Second)
			fixture.Room{T: t, Node: nodes[0]}.Call("", http.MethodPost, "/v1/rooms/demo/move", "", to)
		}
		time.Sleep(15 * time.Second)
		whole := fixture.DVRSpans(t, nodes[2])[0]
		defer nodes[1].Host().Freeze()()
		for _, wait := range []time.Duration{time.Second, 15 * time.Second} { // it is silent, and then dead
			time.Sleep(wait)
			for _, query := range []string{whole.Query(), fixture.DVRRange(whole.From.Add(20*time.Second), whole.To)} {
				fixture.HLSGet(t, nodes[2], "node-unreachable", fixture.DVRClip+query)
				fixture.HLSGet(t, nodes[2], "node-unreachable", fixture.DVRIndex+query)
			}
		}
		fixture.HLSGet(t, nodes[2], "node-unreachable", fixture.DVRIndex)
		for _, query := range []string{fixture.DVRRange(whole.From, whole.From.Add(10*time.Second)), "?from=10s&to=now"} {
			fixture.HLSGet(t, nodes[2], "", fixture.DVRClip+query)
			fixture.DVROpen(t, nodes[2], fixture.DVRIndex+query)
		}
	})
}
