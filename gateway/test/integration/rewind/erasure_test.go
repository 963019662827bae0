//go:build e2e

package rewind_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestErasure hides the past on every node at once, and then deletes its files.
func TestErasure(t *testing.T) {
	t.Parallel()
	const again = `{"name":"demo","hls":true,"dvr":{"viewers":true},"public":true}`
	for name, c := range map[string]struct {
		erase func(p *past)
		left  string
	}{
		"all": {erase: func(p *past) { p.Call("", http.MethodDelete, fixture.DVRList, p.recorder, "") }},
		"the rehearsal": {left: "public", erase: func(p *past) {
			p.Call("", http.MethodDelete, fixture.DVRList+"?to="+p.spans["private"].To.Format(time.RFC3339Nano), p.recorder, "")
		}},
		"off and on": {erase: func(p *past) { p.Set(`{"dvr":null}`); p.Set(again) }},
		"a new room": {erase: func(p *past) {
			p.Call("", http.MethodDelete, "/v1/rooms/demo", "all-admin-key", "")
			p.Node.CreateRoom(p.T, "all-admin-key", again)
		}},
		"no room": {erase: func(p *past) { p.Call("", http.MethodDelete, "/v1/rooms/demo", "all-admin-key", "") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				dirs := map[string]string{}
				nodes := fixture.StartNodes(t, 3, fixture.WithDVR, fixture.WithKeys(t), withDirs(t, dirs))
				p := storePast(t, nodes[0])
				p.want("before", nodes[1], caller{token: p.recorder}, "locked private public", true) // fills its caches
				c.erase(p)
				awaitSettings(t, nodes)
				for _, n := range nodes[:2] {
					p.want(n.Name(), n, caller{token: p.recorder}, c.left, true)
				}
				files := stored(t, dirs["n1"])
				if strings.Contains(files, "<private>") || strings.Contains(files, "<locked>") || (files == "") != (c.left == "") {
					t.Errorf("got %d bytes on the disk, want those of %q", len(files), c.left)
				}
			})
		})
	}
}

// TestErasureWhileLive erases up to the middle of a piece and of a chunk.
func TestErasureWhileLive(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dirs := map[string]string{}
		n := fixture.Start(t, fixture.WithDVR, withDirs(t, dirs))
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.NumberedVideo(0)
		fixture.HLSPublish(t, n, "demo", "", video)
		time.Sleep(15500 * time.Millisecond)
		erased := video.Sent()
		fixture.Room{T: t, Node: n}.Call("", http.MethodDelete, fixture.DVRList, "", "")
		time.Sleep(30 * time.Second)
		for what, media := range map[string]string{
			"playlist": fixture.DVROpen(t, n, fixture.DVRIndex).Media(t, n),
			"clip":     fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=5m&to=now").Body,
			"disk":     stored(t, dirs[""]),
		} {
			if frames := fixture.FrameNumbers(media); len(frames) == 0 || frames[0] < erased || frames[0] > erased+6*30 {
				t.Errorf("%s: got the frames %v, want those from the next piece after %d", what, runs(frames), erased)
			}
		}
	})
}

// TestErasedFramesAreNotStoredAgain turns dvr off and on within one GOP.
func TestErasedFramesAreNotStoredAgain(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.NumberedVideo(0)
		fixture.HLSPublish(t, n, "demo", "", video)
		time.Sleep(5500 * time.Millisecond)
		erased := video.Sent()
		set(t, n, "", `{"dvr":null}`)
		set(t, n, "", `{"dvr":{}}`)
		time.Sleep(10 * time.Second)
		if frames := fixture.FrameNumbers(fixture.DVROpen(t, n, fixture.DVRIndex).Media(t, n)); frames[0] < erased || frames[0] > erased+30 {
			t.Errorf("got the frames %v, want those from the next keyframe after %d", runs(frames), erased)
		}
	})
}

// TestStillPictureIsErased erases while the video stalls, so that its last GOP is being repeated.
func TestStillPictureIsErased(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dirs := map[string]string{}
		n := fixture.Start(t, fixture.WithDVR, withDirs(t, dirs))
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.NumberedVideo(0)
		video.To = 9500 * time.Millisecond
		fixture.HLSPublish(t, n, "demo", "", video, fixture.HLSAudio())
		time.Sleep(15 * time.Second)
		fixture.Room{T: t, Node: n}.Call("", http.MethodDelete, fixture.DVRList, "", "")
		time.Sleep(30 * time.Second)
		if frames := fixture.FrameNumbers(fixture.DVROpen(t, n, fixture.DVRIndex).Media(t, n) + stored(t, dirs[""])); len(frames) > 0 {
			t.Errorf("got the frames %v after they were erased", runs(frames))
		}
	})
}

// TestWaitingClipObeysAChange changes the room while a clip waits for its last piece.
func TestWaitingClipObeysAChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, method, path, body, want string }{
		{"erased", http.MethodDelete, fixture.DVRList, "", "not-found"},
		{"off", http.MethodPatch, "/v1/rooms/demo", `{"dvr":null}`, "dvr-off"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				n := fixture.Start(t, fixture.WithDVR)
				n.CreateRoom(t, "", dvrRoom)
				fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0))
				time.Sleep(14 * time.Second)
				var changed sync.WaitGroup
				defer changed.Wait()
				changed.Go(func() {
					time.Sleep(400 * time.Millisecond)
					fixture.Room{T: t, Node: n}.Call("", c.method, c.path, "", c.body)
				})
				fixture.HLSGet(t, n, c.want, fixture.DVRClip+"?from=5m&to=now")
			})
		})
	}
}

// The chunk stays on the disk until all of it is erased.
func TestSpanOmitsTheSizeOfErasedVideo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, n, "demo", "", fixture.NumberedVideo(0))
		time.Sleep(time.Minute)
		before := fixture.DVRSpans(t, n)[0].Bytes
		fixture.Room{T: t, Node: n}.Call("", http.MethodDelete, fixture.DVRList+"?to=30s", "", "")
		time.Sleep(2 * time.Second) // the list is cached
		if got := fixture.DVRSpans(t, n)[0].Bytes; got < before*4/10 || got > before*6/10 {
			t.Errorf("got %d bytes, want about half of %d", got, before)
		}
	})
}

// sendBurst sends video 15 times as fast as it plays, which dates it in the future.
func sendBurst(t *testing.T, n fixture.Node, length time.Duration) {
	t.Helper()
	video := fixture.NumberedVideo(0)
	video.To, video.Drift = length, 14
	p := fixture.HLSPublish(t, n, "demo", "", video)
	p.Wait()
	p.Close()
}

func TestErasureCoversABurst(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		burst, wait time.Duration
		isMoved     bool
	}{
		"while it is stored": {4 * time.Second, time.Second, false},
		"after its end":      {4 * time.Second, 8 * time.Second, false},
		"a short one":        {time.Second, time.Second, false},
		"after a move":       {4 * time.Second, 3 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes := fixture.StartNodes(t, 2, fixture.WithDVR)
				n, room := nodes[0], fixture.Room{T: t, Node: nodes[0]}
				n.CreateRoom(t, "", dvrRoom)
				sendBurst(t, n, c.burst)
				if c.isMoved {
					room.Call("", http.MethodPost, "/v1/rooms/demo/move", "", `{"to":"n2"}`)
				}
				time.Sleep(c.wait)
				room.Call("", http.MethodDelete, fixture.DVRList, "", "")
				room.Call("", http.MethodPost, "/v1/rooms/demo/end", "", "")
				time.Sleep(time.Second)
				if c.isMoved {
					n = nodes[1]
				}
				p := publishFor(t, n, "demo", 10_000, 10*time.Second)
				p.Wait()
				time.Sleep(100 * time.Millisecond)
				p.Close()
				time.Sleep(time.Minute)
				got := fixture.FrameNumbers(fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=5m&to=now").Body)
				if want := []string{"10000-10299"}; !slices.Equal(runs(got), want) {
					t.Errorf("got the frames %v, want %v, which came after the erasure", runs(got), want)
				}
			})
		})
	}
}

func TestShowAfterABurstIsNotHidden(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		sendBurst(t, n, 4*time.Second)
		for range 2 {
			fixture.Room{T: t, Node: n}.Call("", http.MethodPost, "/v1/rooms/demo/end", "", "")
			time.Sleep(time.Second)
			p := publishFor(t, n, "demo", 10_000, 5*time.Second)
			p.Wait()
			p.Close()
		}
		time.Sleep(2 * time.Minute)
		if got := fixture.DVRSpans(t, n); len(got) != 3 {
			t.Errorf("got %+v, want three spans", got)
		}
	})
}

func TestTrailingSlashErasesNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", dvrRoom)
		publishFor(t, nodes[0], "demo", 0, 10*time.Second).Wait()
		for _, n := range nodes { // one of them would proxy the request
			for _, path := range []string{fixture.DVRList + "/", "/v1/rooms/demo/"} {
				fixture.Room{T: t, Node: n}.Call("query-malformed", http.MethodDelete, path, "", "")
			}
		}
		fixture.HLSGet(t, nodes[0], "", fixture.DVRList+"/")
		if got := fixture.DVRSpans(t, nodes[0]); len(got) != 1 {
			t.Errorf("got %+v, want the video", got)
		}
	})
}

// Live HLS lists about half a minute. Erasing older video must not interrupt it.
func TestErasureCoversLiveHLS(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		room, video := fixture.Room{T: t, Node: n}, fixture.NumberedVideo(0)
		fixture.HLSPublish(t, n, "demo", "", video)
		time.Sleep(2 * time.Second)
		before := fixture.HLSOpen(t, n)
		time.Sleep(10 * time.Second)
		room.Call("", http.MethodDelete, fixture.DVRList+"?to=2m", "", "")
		time.Sleep(time.Second)
		if got := fixture.HLSOpen(t, n).Path; got != before.Path {
			t.Errorf("got the playlist %s after an erasure of older video, want %s", got, before.Path)
		}

		erased := video.Sent()
		room.Call("", http.MethodDelete, fixture.DVRList, "", "")
		time.Sleep(time.Second)
		fixture.HLSOpen(t, n)
		time.Sleep(10 * time.Second)
		if frames := fixture.FrameNumbers(fixture.DVRLoad(t, n, fixture.HLSOpen(t, n).Path).Media(t, n)); len(frames) == 0 || frames[0] < erased {
			t.Errorf("got the frames %v, want only those after %d", runs(frames), erased)
		}
	})
}

// With rare keyframes, live HLS lists more than a minute.
func TestErasureCoversOldSegmentsOfLiveHLS(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", dvrRoom)
		video := fixture.HLSVideo()
		key, delta := video.Clip.Frames[0], video.Clip.Frames[1]
		video.Edit = func(at time.Duration, f *recordingtest.Frame) {
			f.Data = delta
			if at%(12*time.Second) == 0 {
				f.Data = key
			}
		}
		fixture.HLSPublish(t, n, "demo", "", video)
		time.Sleep(13 * time.Second)
		before := fixture.HLSOpen(t, n)
		for range 10 {
			time.Sleep(10 * time.Second)
			fixture.HLSGet(t, n, "", before.Path)
		}
		fixture.Room{T: t, Node: n}.Call("", http.MethodDelete, fixture.DVRList+"?to=65s", "", "")
		if got := fixture.HLSOpen(t, n).Path; got == before.Path {
			t.Errorf("got the same playlist %s, whose six segments last 72 s, after an erasure of video that is 65 s old", got)
		}
	})
}

// The leader has an erasure before the room's owner does. It must not keep what it fetches in between.
func TestErasureCoversLiveHLSFromALateOwner(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		leader := slices.IndexFunc(nodes, func(n fixture.Node) bool { return n.Name() == n.Registry().Status().Leader })
		edge, owner := nodes[leader], nodes[(leader+1)%len(nodes)]
		owner.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, owner, "demo", "", fixture.HLSVideo())
		time.Sleep(2 * time.Second)
		fixture.HLSOpen(t, edge)
		time.Sleep(10 * time.Second)
		segment := fixture.HLSOpen(t, edge).Segments[0]

		resume := make(chan struct{})
		owner.OnRegistryChange(func(cluster.Change) { <-resume })
		edge.CreateRoom(t, "", `{"name":"other"}`) // the owner stops at this change
		room, _ := edge.Registry().Room("demo")
		room.DVR.Erased = time.Now() // the API would wait for the owner
		if _, err := edge.Registry().UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision); err != nil {
			t.Error(err)
		}
		edge.Do(t, http.MethodGet, segment, nil, "")
		close(resume)

		awaitSettings(t, nodes)
		for _, n := range nodes {
			fixture.HLSGet(t, n, "not-found", segment)
		}
	})
}

func TestErasureTakesADateAsItsStart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		room := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithDVR)}
		room.Node.CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, room.Node, "demo", "", fixture.HLSVideo())
		time.Sleep(15 * time.Second)
		from := fixture.DVRSpans(t, room.Node)[0].From.UTC()
		erase := func(problem string, day time.Time) {
			room.Call(problem, http.MethodDelete, fixture.DVRList+"?to="+day.Format(time.DateOnly), "", "")
		}
		erase("", from)
		erase("query-malformed", from.AddDate(0, 0, 3))
		if spans := fixture.DVRSpans(t, room.Node); len(spans) != 1 || !spans[0].From.Equal(from) {
			t.Fatalf("got %+v, want the video from %v", spans, from)
		}
		erase("", from.AddDate(0, 0, 1))
		if spans := fixture.DVRSpans(t, room.Node); len(spans) != 0 {
			t.Errorf("got %+v after an erasure up to tomorrow, want nothing", spans)
		}
	})
}
