//go:build e2e

package recording_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// publishBriefly publishes for five seconds, and calls during, which may be nil, after the first.
func publishBriefly(a fixture.RecordingClient, during func()) {
	a.T.Helper()
	p := gatewaytest.PublishClips(a.T, a.Node.URL()+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
	defer p.Close()
	time.Sleep(time.Second)
	if during != nil {
		during()
	}
	time.Sleep(4 * time.Second)
}

func TestRecordingWaitsForTheReconnectWindow(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		a := fixture.RecordingClient{T: t, Node: fixture.Start(t, fixture.WithRecording)}
		a.Do(201, "POST", "/v1/rooms", `{"name":"demo"}`)
		publishBriefly(a, func() { a.Do(201, "POST", fixture.DemoRecordings, "") })
		time.Sleep(20 * time.Second)
		a.Do(200, "PATCH", "/v1/rooms/demo", `{"reconnect_window":300}`) // during the outage
		time.Sleep(270 * time.Second)
		publishBriefly(a, nil)
		time.Sleep(299 * time.Second)
		if got := a.Page("").Items; len(got) != 1 || got[0].State != recording.Recording {
			t.Fatalf("got %+v, want one running recording", got)
		}
		time.Sleep(2 * time.Second)
		got := a.Page("").Items[0]
		if got.Cause != recorder.OffAir || !got.Complete || len(got.Parts) != 1 || got.Duration < 298_000 {
			t.Errorf("got %+v, want it ended, with one complete part that has both sessions", got)
		}
	})
}

func TestStandaloneNodeResumesARecording(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		isStopped bool
		offAir    time.Duration // before the node stops
		downtime  time.Duration
		after     func(fixture.RecordingClient) // the restart
		resumes   bool
	}{
		"the meeting is ended": {after: func(a fixture.RecordingClient) { a.Do(204, "POST", "/v1/rooms/demo/end", "") }},
		"a new room":           {after: func(a fixture.RecordingClient) { a.Node.CreateRoom(a.T, "", `{"name":"demo"}`) }},
		"restart":              {resumes: true},
		"a client has stopped": {isStopped: true},
		"the show is over":     {offAir: time.Minute},
		"the next day":         {downtime: 24 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				data := t.TempDir()
				withData := func(c *gateway.Config) { c.Data = data }
				a := fixture.RecordingClient{T: t, Node: fixture.Start(t, fixture.WithRecording, withData)}
				var first string
				publishBriefly(a, func() {
					first = fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")).ID
				})
				if c.isStopped {
					a.Do(200, "POST", "/v1/recordings/"+first+"/stop", "")
				}
				time.Sleep(c.offAir)
				if err := a.Node.Stop(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(c.downtime)

				a.Node = fixture.Start(t, fixture.WithRecording, withData)
				if c.after != nil {
					c.after(a)
				}
				publishBriefly(a, nil)
				a.Do(200, "POST", "/v1/recordings/"+first+"/stop", "")
				list := a.Await("the recordings have ended", fixture.AllEnded)
				last := list[len(list)-1]
				if resumes := last.Resumes == first; resumes != c.resumes {
					t.Fatalf("got %+v, want the recording resumed: %t", list, c.resumes)
				}
				if c.resumes && (last.Cause != recorder.Stopped || last.Complete || last.Duration < 4900) {
					t.Errorf("got %+v, want the second session, stopped by the first ID, and the gap reported", last)
				}
			})
		})
	}
}
