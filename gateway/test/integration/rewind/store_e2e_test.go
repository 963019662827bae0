//go:build e2e

package rewind_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
)

// startStore starts a real S3 server for a test in virtual time. That cannot be parallel, because the
// credentials come from the environment.
func startStore(t *testing.T) (s3 *simstore.Server, withStore func(*gateway.Config)) {
	t.Helper()
	s3 = simstore.Start(t)
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	return s3, func(c *gateway.Config) { c.DVRStore, c.RecordRegion = s3.URL, "us-east-1" }
}

// show publishes 300 frames, and returns when their span has ended.
func show(t *testing.T, n fixture.Node, first int) {
	t.Helper()
	p := publishFor(t, n, "demo", first, 10*time.Second)
	p.Wait()
	time.Sleep(100 * time.Millisecond)
	p.Close()
	time.Sleep(35 * time.Second)
}

func wantReplay(t *testing.T, n fixture.Node, span fixture.DVRSpan, want string) {
	t.Helper()
	playlist := fixture.DVROpen(t, n, fixture.DVRIndex+span.Query()).Media(t, n)
	for _, media := range []string{playlist, fixture.HLSGet(t, n, "", fixture.DVRClip+span.Query()).Body} {
		if got := runs(fixture.FrameNumbers(media)); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got the frames %v, want %s", n.Name(), got, want)
		}
	}
}

// TestE2EStoreOutlivesTheNode stops the owner in the middle of a span.
func TestE2EStoreOutlivesTheNode(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR, withStore, func(c *gateway.Config) { c.DrainDeadline = time.Minute })
		nodes[0].CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, nodes[0], "demo", "", fixture.NumberedVideo(0))
		time.Sleep(15 * time.Second)
		p := fixture.DVROpen(t, nodes[2], fixture.DVRIndex)
		if err := nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		frames := fixture.FrameNumbers(fixture.DVRLoad(t, nodes[2], p.Path).Media(t, nodes[2]))
		if got := runs(slices.Compact(slices.Sorted(slices.Values(frames)))); len(got) != 1 || frames[0] != 0 || len(frames) < 20*30 {
			t.Errorf("got the frames %v, want all from before and after the stop", runs(frames))
		}

		fixture.Room{T: t, Node: nodes[1]}.Call("", http.MethodDelete, "/v1/rooms/demo", "", "")
		time.Sleep(2 * time.Minute)
		if left := s3.Objects("demo"); left != nil {
			t.Errorf("got the objects %v of a deleted room", left)
		}
	})
}

func TestE2EDrainedNodeIsNotMissed(t *testing.T) {
	_, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithDVR, withStore, onlyFirstVotes, func(c *gateway.Config) { c.DrainDeadline = time.Minute })
		nodes[0].CreateRoom(t, "", dvrRoom)
		fixture.HLSPublish(t, nodes[1], "demo", "", fixture.HLSVideo())
		time.Sleep(15 * time.Second)
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wantUnreachable(t, nodes[0], "[]")
		fixture.HLSGet(t, nodes[0], "", shortClip)
	})
}

func TestE2EStoreOutageAndExpiry(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		dirs := map[string]string{}
		n := fixture.Start(t, fixture.WithDVR, withStore, withDirs(t, dirs))
		n.CreateRoom(t, "", dvrRoom)
		show(t, n, 0)
		for range 15 { // there is no moment at which the span is in neither place
			time.Sleep(10 * time.Second)
			wantReplay(t, n, fixture.DVRSpans(t, n)[0], "0-299")
		}
		first := fixture.DVRSpans(t, n)[0]
		if local, objects := stored(t, dirs[""]), s3.Objects("demo"); local != "" || len(objects) != 2 {
			t.Errorf("got %d bytes on the disk and the objects %v, want one chunk in the store alone", len(local), objects)
		}

		s3.Fail(simstore.Any)
		show(t, n, 10_000)
		time.Sleep(3 * time.Minute)
		fixture.HLSGet(t, n, "store-unavailable", fixture.DVRClip+first.Query())
		if list := fixture.HLSGet(t, n, "", fixture.DVRList).Body; !strings.Contains(list, `"unreachable":["(store)"]`) {
			t.Errorf("got %s, want the store unreachable", list)
		}
		wantReplay(t, n, fixture.DVRSpans(t, n)[1], "10000-10299") // the first one is still listed
		log := fixture.OpenStream(t, sim.Client(t), n.LocalURL()+"/v1/rooms/demo/events")
		p := fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
		wantState(t, log, "failing", "store")
		p.Close()

		s3.Fail(nil)
		time.Sleep(10 * time.Minute)
		gatewaytest.Eventually(t, "the backlog is uploaded", func() bool { return stored(t, dirs[""]) == "" })
		wantReplay(t, n, fixture.DVRSpans(t, n)[1], "10000-10299")
		time.Sleep(time.Hour + 21*time.Minute)
		if left := s3.Objects("demo"); left != nil {
			t.Errorf("got the objects %v after they have expired", left)
		}
	})
}

func TestE2EStoreErasureIsRepeatedAfterAnOutage(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR, withStore)
		n.CreateRoom(t, "", dvrRoom)
		show(t, n, 0)
		time.Sleep(2 * time.Minute)
		if s3.Objects("demo") == nil {
			t.Fatal("nothing was uploaded")
		}
		s3.Fail(simstore.Any)
		set(t, n, "", `{"dvr":null}`)
		time.Sleep(3 * time.Minute)
		s3.Fail(nil)
		time.Sleep(3 * time.Minute)
		if left := s3.Objects("demo"); left != nil {
			t.Errorf("got the objects %v after they were erased", left)
		}
	})
}
