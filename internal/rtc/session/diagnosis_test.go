package session

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// fakeDiagnosis is a transport whose diagnosis the test controls.
type fakeDiagnosis struct {
	fakeTransport
	cause *atomic.Value // a Cause
}

func (a fakeDiagnosis) Diagnose(time.Time) diagnosis.Cause {
	return a.cause.Load().(diagnosis.Cause)
}

// A problem appears in and disappears from the session's status, and is logged only
// once.
func TestProblemsAppearAndClear(t *testing.T) {
	log := &testlog.Buffer{}
	table, err := NewTable(Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")}, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := table.Close(); err != nil {
			t.Error(err)
		}
	}()
	var network, media atomic.Value // the sweeper reads them too
	network.Store(diagnosis.Cause(""))
	media.Store(diagnosis.Cause(""))
	s := table.newSession("", RolePublisher, Labels{Room: "demo"}, func(diagnosis.Cause) {})
	s.diagnose = func(time.Time) diagnosis.Cause { return media.Load().(diagnosis.Cause) }
	if err := table.add(s, fakeDiagnosis{cause: &network}, nil); err != nil {
		t.Fatal(err)
	}
	shows := func(what, state string, cause diagnosis.Cause, troubled int) {
		t.Helper()
		s.poll(time.Now())
		if i := s.Info(); i.State != state || i.Cause != cause {
			t.Errorf("%s: got %s with %q, want %s with %q", what, i.State, i.Cause, state, cause)
		}
		st := table.Stats()
		n := 0
		for _, m := range st.Troubled[RolePublisher] {
			n += m
		}
		if n != troubled {
			t.Errorf("%s: got %d troubled sessions, want %d", what, n, troubled)
		}
	}
	media.Store(diagnosis.CauseNoRTP)
	shows("before it is connected media does not matter", "connecting", "", 0)
	network.Store(diagnosis.CauseNoICE)
	shows("not reached", "connecting", diagnosis.CauseNoICE, 1)
	network.Store(diagnosis.Cause(""))
	s.markLive("")
	shows("without media", "silent", diagnosis.CauseNoRTP, 1)
	media.Store(diagnosis.CauseNoKeyframe)
	shows("with media", "live", diagnosis.CauseNoKeyframe, 1)
	for range 5 {
		media.Store(diagnosis.Cause(""))
		shows("recovered", "live", "", 0)
		media.Store(diagnosis.CauseNoKeyframe)
		shows("problem again", "live", diagnosis.CauseNoKeyframe, 1)
	}
	s.end(diagnosis.CauseDeleted)
	<-s.done
	shows("ended", "ended", diagnosis.CauseDeleted, 0)
	if i, err := table.Status(s.ID()); err != nil || i.State != "ended" || i.Cause != diagnosis.CauseDeleted || i.ID != PublicID(s.ID()) || i.Labels.Room != "demo" {
		t.Errorf("got %+v (%v) for an ended session", i, err)
	}
	for line, want := range map[string]int{
		"session has a problem": 3, "session recovered": 1, "cause=no-ice": 1, "cause=no-keyframe": 2, "session ended": 1,
	} {
		if got := strings.Count(log.String(), line); got != want {
			t.Errorf("got %d occurrences of %q in the log, want %d:\n%s", got, line, want, log)
		}
	}
}

// A publisher that stops sending to many viewers does not flood the log.
func TestProblemLogIsRateLimited(t *testing.T) {
	var log bytes.Buffer
	var cause atomic.Value
	cause.Store(diagnosis.CauseSilent)
	table := &Table{log: slog.New(slog.NewTextHandler(&log, nil)), problemLogs: newProblemLogLimiter()}
	for range 10 * problemLogBurst {
		s := table.newSession("n1.secretsecret", RoleViewer, Labels{}, nil)
		s.transport, s.state = fakeDiagnosis{cause: &cause}, stateConnecting
		s.poll(time.Now())
	}
	if got := strings.Count(log.String(), "session has a problem"); got < problemLogBurst || got > 2*problemLogBurst {
		t.Errorf("%d sessions: got %d log lines, want about %d", 10*problemLogBurst, got, problemLogBurst)
	}
}
