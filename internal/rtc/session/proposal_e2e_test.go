//go:build e2e

package session_test

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestUnansweredProposalEnds(t *testing.T) {
	t.Parallel()
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	table := newTable(t, nil)
	table.SetProposalTimeout(2 * time.Second)
	cause := make(chan diagnosis.Cause, 1)
	s, err := table.ProposeViewer(session.ViewerSetup{Closed: func(c diagnosis.Cause) { cause <- c }})
	if err != nil {
		t.Fatal(err)
	}
	if i := s.Info(); i.State != "connecting" || i.Viewer == nil {
		t.Errorf("got %+v", i)
	}
	select {
	case c := <-cause:
		if c != diagnosis.CauseUnanswered {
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
