//go:build e2e

package restart_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestLockedRoomRemembersItsParticipants(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t, fixture.WithKeys(t))
		m.CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		token := func(identity string) string {
			return fixture.Mint(t, fixture.ClaimsWith(identity, "demo", auth.Publish, auth.Subscribe))
		}
		for _, name := range []string{"ann", "bob"} {
			fixture.OpenRoomTab(t, m.Node, token(name), fixture.TabQuery(name))
		}
		fixture.Room{T: t, Node: m.Node}.Set(`{"locked":true}`)
		time.Sleep(time.Second)
		m.restart(end, 5*time.Second)

		room := fixture.Room{T: t, Node: m.Node}
		fixture.OpenRoomTab(t, m.Node, token("ann"), fixture.TabQuery("ann"))
		room.Offer("", "/whep/demo", token("ann"))
		room.Offer("room-locked", "/whep/demo", token("eve"))
		m.wantStory("demo", "participant.", "joined", "joined")
		time.Sleep(time.Minute)
		m.wantStory("demo", "participant.", "joined", "joined", "left timeout")
		room.Offer("", "/whep/demo", token("bob"))
	})
}

func TestCrashEndsTheViewersSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		m := startMachine(t)
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		fixture.NextFrame(t, gatewaytest.View(t, baseURL, "show", fixture.CodecNamed(t, "H264")))
		time.Sleep(time.Second)
		m.restart((*machine).kill, 0)
		m.wantStory("show", "session.", "joined", "joined", "left node-lost")
	})
}

// publishStorable publishes video that can be recorded, with the marks of fixture.FrameNumbers.
func (m *machine) publishStorable(room string) *gatewaytest.OBS {
	m.t.Helper()
	frames := recordingtest.FakeVideo("H264", recordingtest.Small).Frames
	obs := startOBS(m.t, gatewaytest.OBSOptions{URL: baseURL + "/whip/" + room, Video: func(n int) []byte {
		return fmt.Appendf(slices.Clone(frames[n%len(frames)]), "<frame %d>", n)
	}})
	m.awaitLive(room)
	return obs
}

func TestRequestedRecordingContinues(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		m.publishStorable("show")
		first := fixture.Decode[struct{ ID string }](t, m.DoJSON(t, http.MethodPost, "/v1/rooms/show/recordings", "", "{}"))
		time.Sleep(3 * time.Second)
		m.restart(end, time.Second)
		gatewaytest.Eventually(t, "a recording resumes the first", func() bool {
			items, _ := fixture.ListPage[struct{ Resumes, State string }](t, m.Node, http.MethodGet, "/v1/rooms/show/recordings")
			return len(items) == 2 && items[1].Resumes == first.ID && items[1].State == "recording"
		})
	})
}

func TestDVRContinues(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t, fixture.WithDVR)
		m.CreateRoom(t, "", `{"name":"demo","hls":true,"dvr":{}}`)
		m.publishStorable("demo")
		time.Sleep(20 * time.Second)
		m.restart(end, 2*time.Second)
		time.Sleep(20 * time.Second)
		var stored []int
		for _, span := range fixture.DVRSpans(t, m.Node) {
			stored = append(stored, fixture.FrameNumbers(fixture.DVROpen(t, m.Node, fixture.DVRIndex+span.Query()).Media(t, m.Node))...)
		}
		// The frames are 30 a second. Those from second 15 to 25 may be lost.
		for _, want := range []int{30, 15 * 30, 25 * 30, 35 * 30} {
			if !slices.Contains(stored, want) {
				t.Errorf("frame %d is not among %v", want, stored)
			}
		}
	})
}

func TestStoppedRecordingStaysStopped(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		m.CreateRoom(t, "", `{"name":"demo","record":"auto"}`)
		recordings := fixture.RecordingClient{T: t, Node: m.Node}
		obs := m.publishStorable("demo")
		time.Sleep(3 * time.Second)
		recordings.Do(http.StatusOK, http.MethodPost, "/v1/recordings/"+recordings.Page("").Items[0].ID+"/stop", "")
		time.Sleep(3 * time.Second)
		for range 2 {
			m.restart(end, time.Second)
			m.awaitLive("demo")
		}
		m.wantStory("demo", "recording.started", "")
		if err := obs.Stop(); err != nil {
			t.Fatal(err)
		}
		m.publishStorable("demo")
		m.wantStory("demo", "recording.started", "", "")
	})
}
