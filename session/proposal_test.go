package session_test

import (
	"errors"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/egress"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/session"
)

func TestUnansweredProposalEnds(t *testing.T) {
	t.Parallel()
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	table := newTable(t, nil)
	table.SetProposalTimeout(2 * time.Second)
	cause := make(chan session.Cause, 1)
	s, err := table.ProposeViewer(session.ViewerSetup{Closed: func(c session.Cause) { cause <- c }})
	if err != nil {
		t.Fatal(err)
	}
	if i := s.Info(); i.State != "connecting" || i.Viewer == nil {
		t.Errorf("got %+v", i)
	}
	select {
	case c := <-cause:
		if c != session.CauseUnanswered {
			t.Errorf("got cause %s, want offer-unanswered", c)
		}
	case <-time.After(testwait.HangGuard):
		t.Fatal("the session did not end")
	}
	<-s.Done()
	if sessions, ufrags, addresses, _ := table.Sizes(); sessions+ufrags+addresses != 0 || table.Unconnected() != 0 {
		t.Errorf("%d sessions, %d ufrags, %d addresses, %d unconnected are left", sessions, ufrags, addresses, table.Unconnected())
	}
	r := &resource{t, table, s}
	if _, err := r.send(s.ID(), "application/sdp", "", answerToAll); !errors.Is(err, session.ErrNotFound) {
		t.Errorf("late answer: got %v, want ErrNotFound", err)
	}
}

// An answer after the deadline is refused even if the sweeper has not run yet.
func TestAnswerAfterDeadline(t *testing.T) {
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	table := newTable(t, nil)
	table.SetProposalTimeout(time.Nanosecond)
	ended := make(chan struct{})
	s, err := table.ProposeViewer(session.ViewerSetup{Closed: func(session.Cause) { close(ended) }})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (&resource{t, table, s}).send(s.ID(), "application/sdp", "", answerToAll); !errors.Is(err, session.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	<-ended
}

// Of several concurrent answers exactly one is accepted, and only one viewer is
// created.
func TestAnsweredOnce(t *testing.T) {
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	table := newTable(t, nil)
	s, err := table.ProposeViewer(session.ViewerSetup{
		Connected: func(*egress.Viewer, []session.ViewerSection) {}, Closed: func(session.Cause) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &resource{t, table, s}
	var taken, refused atomic.Int32
	done := make(chan struct{})
	for range 8 {
		go func() {
			defer func() { done <- struct{}{} }()
			switch _, err := r.send(s.ID(), "application/sdp", "", answerToAll); {
			case err == nil:
				taken.Add(1)
			case errors.Is(err, session.ErrMediaType):
				refused.Add(1)
			}
		}()
	}
	for range 8 {
		<-done
	}
	if _, ufrags, _, _ := table.Sizes(); taken.Load() != 1 || refused.Load() != 7 || ufrags != 1 {
		t.Errorf("got %d accepted, %d refused and %d ufrags, want 1, 7 and 1", taken.Load(), refused.Load(), ufrags)
	}
	// From now on it behaves like any other session.
	if _, err := r.patch("*", "a=ice-ufrag:abcd\r\na=ice-pwd:r8xPZ0sQe3oZbO3mYx7mKc1X\r\n"); err != nil {
		t.Errorf("restart: %v", err)
	}
	w := httptest.NewRecorder()
	if err := table.WriteCreated(w, s); err != nil || w.Header().Get("ETag") != s.ETag() {
		t.Errorf("got %v, %v", err, w.Header())
	}
}
