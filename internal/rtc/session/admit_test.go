package session_test

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// TestAdmitLimitsUnconnected checks the limit on unconnected sessions as sessions
// connect and end.
func TestAdmitLimitsUnconnected(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetMaxUnconnected(3)
	admit := func() error {
		release, err := table.Admit(t.Context(), session.RoleViewer)
		if err == nil {
			release()
		}
		return err
	}
	var raws []*rawViewer
	for range 3 {
		if err := admit(); err != nil {
			t.Fatal(err)
		}
		raws = append(raws, openRaw(t, table))
	}
	if err := admit(); !errors.Is(err, session.ErrTooMany) {
		t.Errorf("above the limit: got %v, want ErrTooMany", err)
	}
	if release, err := table.Admit(t.Context(), session.RolePublisher); err != nil {
		t.Errorf("the viewer limit refused a publisher: %v", err)
	} else {
		release()
	}
	raws[0].join()
	if got, want := table.Census(session.RoleViewer), (session.Census{Connecting: 2, Connected: 1, Joined: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if err := admit(); err != nil {
		t.Errorf("after one connected: %v", err)
	}
	raws = append(raws, openRaw(t, table))
	if err := admit(); !errors.Is(err, session.ErrTooMany) {
		t.Errorf("at the limit again: got %v, want ErrTooMany", err)
	}
	for _, i := range []int{0, 1} { // one that was connected, one that was not
		raws[i].session.Close(diagnosis.CauseDeleted)
		<-raws[i].session.Done()
	}
	if got, want := table.Census(session.RoleViewer), (session.Census{Connecting: 2, Connected: 0, Joined: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if err := admit(); err != nil {
		t.Errorf("after one ended: %v", err)
	}
}
