package analytics

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

const testPlayerID = "0123456789abcdef"

// reportTally sums what Reports passes on.
type reportTally struct {
	Playback
	open           map[string]bool
	starts, closes int
}

func newReportTally() *reportTally { return &reportTally{open: map[string]bool{}} }

func (s *reportTally) Report(_ string, p Playback) bool {
	s.Played, s.Frozen, s.Freezes = s.Played+p.Played, s.Frozen+p.Frozen, s.Freezes+p.Freezes
	s.FirstFrame = max(s.FirstFrame, p.FirstFrame)
	if p.Width > 0 {
		s.Width = p.Width
	}
	return true
}

func (s *reportTally) OpenPlayer(p Player) error {
	if !s.open[p.ID] && !p.Moved {
		s.starts++
	}
	s.open[p.ID] = true
	return nil
}

func (s *reportTally) ClosePlayer(string, string, bool) { s.closes++ }

func wantReportProblem(t *testing.T, err error, name, detail string) {
	t.Helper()
	if p, ok := errors.AsType[*problem.Error](err); !ok || p.Type != name || !strings.Contains(p.Detail, detail) {
		t.Errorf("got %v, want %s with %q", err, name, detail)
	}
}

func TestReportValidation(t *testing.T) {
	for field, r := range map[string]Report{
		"first_frame_ms": {FirstFrameMS: 300001},
		"played_ms":      {PlayedMS: -1},
		"freezes":        {Freezes: 1 << 40},
		"freeze_ms":      {PlayedMS: 10, FreezeMS: 11},
		"width":          {Width: 1 << 32, Height: 1},
		"height":         {Width: 640},
		"device":         {Device: "=1+1"},
		"player":         {Player: "short"},
		"publication":    {Player: testPlayerID, Publication: "a/b"},
	} {
		wantReportProblem(t, r.Validate(true), "field-invalid", field)
	}
}

func TestSessionReportsAreCumulative(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink, exists, since := newReportTally(), true, time.Now()
		rs := newReports("n1", sink, func(string) bool { return exists })
		add := func(r Report, want Playback) {
			t.Helper()
			if _, err := rs.AddSession("n1.secret", since, r); err != nil || sink.Playback != want {
				t.Fatalf("got %+v, %v; want %+v", sink.Playback, err, want)
			}
		}
		time.Sleep(10 * time.Second)
		later := Report{PlayedMS: 9000, Freezes: 2, FreezeMS: 700, Width: 640, Height: 360}
		want := Playback{Played: 9 * time.Second, Freezes: 2, Frozen: 700 * time.Millisecond, Width: 640}
		add(later, want)
		add(later, want)
		add(Report{PlayedMS: 4000, Width: 320, Height: 180}, want)
		time.Sleep(time.Hour) // a session that still exists is not forgotten
		add(later, want)

		played := time.Since(since) + reportSlack
		add(Report{PlayedMS: 1e10, Freezes: 1e8, FreezeMS: 1e10},
			Playback{Played: played, Freezes: int64(played / minFreezePeriod), Frozen: played - want.Played + want.Frozen, Width: 640})

		var err error
		for range reportBurst {
			_, err = rs.AddSession("n1.secret", since, later)
		}
		wantReportProblem(t, err, "too-many-requests", "interval_ms")

		exists = false
		time.Sleep(2 * playerTimeout)
		rs.sweep(time.Now())
		if len(rs.sessions) != 0 {
			t.Errorf("got %d sessions after the end, want none", len(rs.sessions))
		}
	})
}

func TestStandaloneSessionCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink := newReportTally()
		first, second := newReports("n1", sink, nil), newReports("n2", sink, nil)
		add := func(rs *Reports, r Report) Receipt {
			t.Helper()
			r.Player, r.FirstFrameMS = testPlayerID, 800
			receipt, err := rs.AddStandalone(Player{Protocol: schema.HLS, Room: "demo"}, "", r)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			return receipt
		}
		add(first, Report{})
		add(first, Report{PlayedMS: 5000}) // the first response was lost
		sink.FirstFrame = 0
		add(second, Report{PlayedMS: 10000, Continued: true})
		add(second, Report{PlayedMS: 15000, Continued: true, Final: true})
		if got := add(second, Report{PlayedMS: 16000, Continued: true}); got.IntervalMS != 0 {
			t.Errorf("got %+v after the final report, want no interval", got)
		}
		if sink.starts != 1 || sink.closes != 1 || sink.Played != 10*time.Second || sink.FirstFrame != 0 {
			t.Errorf("got %+v, want one start and one end, 10 s, and no second first frame", sink)
		}
	})
}

// The sweep may forget a session some seconds after the collector has ended it.
func TestLateReportContinuesInANewSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		rs := NewReports("n1", b.Collector, nil)
		report := Report{Player: testPlayerID, FirstFrameMS: 800}
		for range 2 {
			if _, err := rs.AddStandalone(Player{Protocol: schema.HLS}, "", report); err != nil {
				t.Fatal(err)
			}
			time.Sleep(playerTimeout + time.Second)
			rs.swept, report.Continued = time.Now(), true
		}
		summaries := checkUsage(t, b.emitted())
		if e := b.only(schema.SessionUsage); e.FirstFrameMS != 800 || len(summaries) != 2 || rs.byClient[""] != 1 {
			t.Errorf("got %+v and %+v, want one first frame and two sessions", e, summaries)
		}
	})
}

func TestStandaloneSessionKeepsNoRequest(t *testing.T) {
	rs, line := newReports("n1", newReportTally(), nil), "demo/hls/stats?key=secret"
	if _, err := rs.AddStandalone(Player{Room: line[:4]}, "", Report{}); err != nil {
		t.Fatal(err)
	}
	for key := range rs.standalone {
		if unsafe.StringData(key.room) == unsafe.StringData(line) {
			t.Error("the room's name is part of the request line")
		}
	}
}

func TestOneRoomLeavesPlacesForOthers(t *testing.T) {
	rs := newReports("n1", newReportTally(), nil)
	rs.capacity = 100
	fill := func(room string) (n int) {
		for ; ; n++ {
			if _, err := rs.AddStandalone(Player{Protocol: schema.HLS, Room: room}, "", Report{Player: fmt.Sprint(n)}); err != nil {
				wantReportProblem(t, err, "too-many-sessions", "this room")
				return n
			}
		}
	}
	rs.swept = time.Now().Add(time.Hour)
	if got := fmt.Sprint(fill("a"), fill("b"), fill("c"), fill("d")); got != "80 16 4 0" {
		t.Errorf("got %s sessions, want four fifths of the free places for each room", got)
	}
}

func TestStandaloneLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newReports("n1", newReportTally(), nil)
		var players int
		var receipt Receipt
		open := func(n int, protocol, client string) (err error) {
			for range n {
				players++
				if receipt, err = rs.AddStandalone(Player{Protocol: protocol}, client, Report{Player: fmt.Sprint(players), Final: true}); err != nil {
					break
				}
			}
			return err
		}
		wantReportProblem(t, open(maxPerParticipant+1, schema.Direct, "ann"), "too-many-sessions", "per participant")
		wantReportProblem(t, open(maxPerAddress+1, schema.HLS, "192.0.2.1"), "too-many-sessions", "per address")
		if err := open(6000-maxPerAddress-maxPerParticipant, schema.HLS, ""); err != nil || receipt.IntervalMS != 6000 {
			t.Errorf("got %+v, %v for 6000 players; want 6 s", receipt, err)
		}

		time.Sleep(playerTimeout + time.Second)
		if err := open(1, schema.HLS, "192.0.2.1"); err != nil || len(rs.standalone) != 1 || len(rs.byClient) != 1 || rs.byRoom[""] != 1 {
			t.Errorf("got %v, %d sessions and %d clients after the timeout; want one of each", err, len(rs.standalone), len(rs.byClient))
		}
	})
}

func TestHLSPlayersAreCappedPerRoomAndAddress(t *testing.T) {
	rs := newReports("n1", newReportTally(), nil)
	for room, clients := range map[string][]string{"one": {"192.0.2.1"}, "two": {"192.0.2.1", "192.0.2.2"}, "local": {""}} {
		for _, client := range clients {
			for i := range 250 {
				if _, err := rs.AddStandalone(Player{Protocol: schema.HLS, Room: room}, client, Report{Player: fmt.Sprint(client, "/", i)}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if got, want := fmt.Sprint(rs.HLSPlayers()), "map[local:250 one:200 two:400]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestReportNode(t *testing.T) {
	members := []cluster.Member{
		{Node: "a", State: cluster.Up},
		{Node: "b", State: cluster.Up},
		{Node: "c", State: cluster.Up},
		{Node: "dead", State: cluster.Dead},
		{Node: "far", State: cluster.Up, Region: "east"},
	}
	shares := map[string]int{}
	for i := range 300 {
		player := fmt.Sprint(testPlayerID, i)
		node := ReportNode(members, "", player)
		if after := ReportNode(members[1:], "", player); node != "a" && after != node {
			t.Errorf("got %s without a, want still %s", after, node)
		}
		shares[node]++
	}
	if len(shares) != 3 || min(shares["a"], shares["b"], shares["c"]) < 70 {
		t.Errorf("got %v, want even shares for a, b and c", shares)
	}
}

// FuzzReport checks that no sequence of reports counts more than has elapsed.
func FuzzReport(f *testing.F) {
	f.Add(`{"played_ms":5000,"freezes":1,"freeze_ms":300}`, `{"played_ms":3e10,"freeze_ms":3e10,"freezes":99999999}`, uint16(5000))
	f.Add(`{"first_frame_ms":0.5,"width":1,"height":1,"device":"tv"}`, `{"played_ms":-1}`, uint16(0))
	f.Fuzz(func(t *testing.T, first, second string, stepMS uint16) {
		now := time.Now()
		c := newReportCounter(now)
		for _, body := range []string{first, second, first} {
			var r Report
			if jsonbody.Decode([]byte(body), &r) != nil || r.Validate(false) != nil {
				continue
			}
			now = now.Add(time.Duration(stepMS) * time.Millisecond)
			p := c.add(r, now)
			if p.Frozen < 0 || p.Frozen > p.Played || p.Freezes < 0 || p.FirstFrame < 0 || p.FirstFrame > maxFirstFrame || p.Width < 0 || p.Height < 0 ||
				c.counted.played > now.Sub(c.since)+reportSlack || time.Duration(c.counted.freezes)*minFreezePeriod > c.counted.played {
				t.Fatalf("got %+v, in all %+v, after %v", p, c.counted, now.Sub(c.since))
			}
		}
	})
}
