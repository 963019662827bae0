package analytics

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// runCollectorPair runs the Collectors of two nodes. The test carries their departures.
func runCollectorPair(t *testing.T) (from, to *collectorBed) {
	t.Helper()
	registry := &keyStore{}
	run := func() *collectorBed {
		b := runCollector(t, func(c *Config) { c.Registry = registry })
		b.mu.Lock()
		defer b.mu.Unlock()
		b.moves = &moves{key: b.key, peers: func() []cluster.Member { return nil }}
		return b
	}
	return run(), run()
}

func (b *collectorBed) isMoved(target, userAgent string) bool {
	b.join(fmt.Sprint("s", len(b.emitted())), target, userAgent)
	starts := b.emitted(schema.SessionStarted)
	return starts[len(starts)-1].Moved
}

func TestMarkerCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := runCollectorPair(t)
		mark := func(id string) (*simulatedSession, string) {
			s, query := from.join(id, "/", "").connect(), url.Values{}
			time.Sleep(20 * time.Second)
			from.MarkMove(id, query)
			return s, "/?" + query.Encode()
		}
		s, target := mark("n1.a")
		for _, wrong := range []string{"/", "/?moved=1", "/?moved=~~", strings.Replace(target, "n1.a", "n1.b", 1), target[:len(target)-1]} {
			if to.isMoved(wrong, "") {
				t.Errorf("%s continues a session", wrong)
			}
		}
		if first, second := to.isMoved(target, ""), to.isMoved(target, ""); !first || second {
			t.Errorf("got moved = %v and then %v, want true and then false", first, second)
		}
		time.Sleep(time.Second)
		s.emit(session.Left, diagnosis.CauseDeleted)
		summary, usage := checkUsage(t, from.emitted())["n1.a"], from.emitted(schema.SessionUsage)
		if last := usage[len(usage)-1]; !summary.Moved || summary.Dropped || summary.DurationMS != 21_000 || !last.Moved || last.DurationMS != 1000 {
			t.Errorf("got %+v after %+v, want a move with 1 s of overlap", summary, last)
		}

		_, target = mark("n1.b")
		time.Sleep(moveTimeout * time.Millisecond)
		if to.isMoved(target, "") {
			t.Error("an expired marker continues a session")
		}
	})
}

func TestUnheardRequestIsNoMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, _ := runCollectorPair(t)
		s := from.join("n1.a", "/", "").connect()
		from.MarkMove("n1.a", url.Values{})()
		s.emit(session.Left, diagnosis.CauseDeleted)
		if e := from.only(schema.SessionSummary); e.Moved {
			t.Errorf("got %+v, want an ordinary end", e)
		}
	})
}

// A drain can be canceled, and a client can ignore it.
func TestOldRequestIsNoMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, _ := runCollectorPair(t)
		s := from.join("n1.a", "/", "").connect()
		from.MarkMove("n1.a", url.Values{})
		time.Sleep(moveTimeout * time.Millisecond)
		s.emit(session.Changed, diagnosis.CausePathLost)
		s.emit(session.Left, diagnosis.CauseDeleted)
		if e := from.only(schema.SessionSummary); e.Moved || !e.Dropped {
			t.Errorf("got %+v, want a drop", e)
		}
	})
}

func TestClosedClientCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := runCollectorPair(t)
		for _, agent := range []string{"Lavf/61", "Lavf/62"} {
			from.join(agent, "/", agent).connect().emit(session.Left, diagnosis.CauseDrained)
		}
		if err := to.moves.expect(t.Context(), from.moves.departures); err != nil {
			t.Fatal(err)
		}
		if other, first, second := to.isMoved("/", "Lavf/60"), to.isMoved("/", "Lavf/61"), to.isMoved("/", "Lavf/61"); other || !first || second {
			t.Errorf("got moved = %v, %v, %v, want false, true, false", other, first, second)
		}
		time.Sleep(moveTimeout * time.Millisecond)
		if to.isMoved("/", "Lavf/62") || len(to.moves.expected.counts) > 0 {
			t.Error("a departure does not expire")
		}
		if e := checkUsage(t, from.emitted())["Lavf/62"]; !e.Dropped || e.Moved || e.Cause != "drained" {
			t.Errorf("got %+v, want a drop", e)
		}
	})
}
