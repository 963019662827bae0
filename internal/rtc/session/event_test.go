package session

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// eventRecorder records the events of a table.
type eventRecorder struct {
	mu   sync.Mutex
	all  []Event
	hook func(Event) // called for each event; may be nil
}

func (l *eventRecorder) record(e Event) {
	if l.hook != nil {
		l.hook(e)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, e)
}

// of returns a summary of each event of s.
func (l *eventRecorder) of(s *Session) (events []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.all {
		if e.Session == PublicID(s.ID()) {
			events = append(events, fmt.Sprint([...]string{Joined: "joined", Changed: "changed", Left: "left"}[e.Type], " ", e.State, " ", e.Cause))
		}
	}
	return events
}

func newRecordedTable(t *testing.T, l *eventRecorder) *Table {
	t.Helper()
	cfg := Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0"), OnEvent: l.record}
	table, err := NewTable(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := table.Close(); err != nil {
			t.Error(err)
		}
	})
	return table
}

// A session's events are in order: Joined, one Changed for each new state or cause, and
// one Left.
func TestSessionEvents(t *testing.T) {
	l := &eventRecorder{}
	table := newRecordedTable(t, l)
	var network, media atomic.Value // the sweeper reads them too
	network.Store(diagnosis.Cause(""))
	media.Store(diagnosis.Cause(""))
	labels := Labels{Room: "demo", Publication: "main", Identity: "ann", Name: "Ann"}
	s := table.newSession("", RolePublisher, labels, func(diagnosis.Cause) {})
	s.diagnose = func(time.Time) diagnosis.Cause { return media.Load().(diagnosis.Cause) }
	if err := table.add(s, fakeDiagnosis{cause: &network}, nil); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	sample := func(after time.Duration) { now = now.Add(after); s.poll(now) }
	sample(time.Minute)
	s.markLive("")
	sample(time.Minute)
	sample(time.Minute)
	media.Store(diagnosis.CauseNoRTP)
	sample(time.Minute)
	media.Store(diagnosis.Cause(""))
	sample(changeInterval / 2) // too soon after the last change
	media.Store(diagnosis.CauseNoKeyframe)
	sample(changeInterval)
	s.Close(diagnosis.CauseKicked)
	s.Close(diagnosis.CauseDeleted)
	<-s.Done()
	sample(time.Minute)
	want := []string{"joined connecting ", "changed live ", "changed silent no-rtp", "changed live no-keyframe", "left ended kicked"}
	if got := l.of(s); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, e := range l.all {
		if e.Role != RolePublisher || e.Labels != labels || e.Time.IsZero() {
			t.Errorf("got %+v", e)
		}
	}
}

// Left follows Joined even if the session ends during the Joined callback. A session
// that was never added has no events.
func TestEventsAreInOrder(t *testing.T) {
	l := &eventRecorder{}
	table := newRecordedTable(t, l)
	var s *Session
	ended := make(chan struct{})
	l.hook = func(e Event) {
		if e.Type == Joined {
			s.Close(diagnosis.CausePeerClosed)
			close(ended)
			s.t.mu.Lock() // the callback runs without the table's lock
			defer s.t.mu.Unlock()
		}
	}
	var healthy atomic.Value
	healthy.Store(diagnosis.Cause(""))
	s = table.newSession("", RoleViewer, Labels{}, func(diagnosis.Cause) {})
	if err := table.add(s, fakeDiagnosis{cause: &healthy}, nil); err != nil {
		t.Fatal(err)
	}
	<-ended
	<-s.Done()
	if got, want := l.of(s), []string{"joined connecting ", "left ended closed-by-peer"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	l.hook = nil
	failed := table.newSession("", RoleViewer, Labels{}, func(diagnosis.Cause) {})
	failed.end(diagnosis.CauseDTLSFailed)
	if err := table.add(failed, fakeDiagnosis{cause: &healthy}, nil); !errors.Is(err, ErrNotFound) {
		t.Fatalf("got %v, want ErrNotFound", err)
	}
	if got := l.of(failed); got != nil {
		t.Errorf("got events %q for a session that was never added", got)
	}
}

// Changed events of many sessions are rate limited, but all are delivered eventually.
func TestEventsAreRateLimited(t *testing.T) {
	l := &eventRecorder{}
	table := newRecordedTable(t, l)
	var cause atomic.Value
	cause.Store(diagnosis.Cause(""))
	var all []*Session
	for range changeBurst + 100 {
		s := &Session{t: table, role: RoleViewer, publicID: "n1.x", state: stateLive, transport: fakeDiagnosis{cause: &cause}}
		s.emitJoined()
		all = append(all, s)
	}
	cause.Store(diagnosis.CauseNoICE)
	changed := func(now time.Time) int {
		for _, s := range all {
			s.poll(now)
		}
		n := 0
		for _, e := range l.all {
			if e.Type == Changed {
				n++
			}
		}
		return n
	}
	now := time.Now().Add(time.Hour)
	if got := changed(now); got != changeBurst {
		t.Errorf("got %d events in the first sweep, want %d", got, changeBurst)
	}
	if got := changed(now.Add(changeInterval)); got != len(all) {
		t.Errorf("got %d events in total, want %d", got, len(all))
	}
}
