package session_test

import (
	"errors"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// An answer after the deadline is refused even if the sweeper has not run yet.
func TestAnswerAfterDeadline(t *testing.T) {
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	table := newTable(t, nil)
	table.SetProposalTimeout(time.Nanosecond)
	ended := make(chan struct{})
	s, err := table.ProposeViewer(session.ViewerSetup{Closed: func(diagnosis.Cause) { close(ended) }})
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
		Connected: func(*egress.Viewer, []negotiate.ViewerSection) {}, Closed: func(diagnosis.Cause) {},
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
			case errors.Is(err, session.ErrAnswered):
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
