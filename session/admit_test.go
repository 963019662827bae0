package session_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/session"
)

// TestAdmit fills all admission slots.
func TestAdmit(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetAdmission(20*time.Millisecond, 0)
	var releases []func()
	for {
		release, err := table.Admit(t.Context(), session.RoleViewer)
		if err != nil {
			if !errors.Is(err, session.ErrTooMany) {
				t.Errorf("got %v, want ErrTooMany", err)
			}
			break
		}
		if releases = append(releases, release); len(releases) > 1000 {
			t.Fatal("Admit never refused")
		}
	}
	table.SetAdmission(waitTimeout, 0)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := table.Admit(gone, session.RoleViewer); !errors.Is(err, session.ErrTooMany) {
		t.Errorf("cancelled request: got %v, want ErrTooMany", err)
	}
	// A waiting offer gets the next free slot.
	admitted := make(chan error)
	go func() {
		release, err := table.Admit(t.Context(), session.RolePublisher)
		if err == nil {
			release()
		}
		admitted <- err
	}()
	releases[0]()
	if err := <-admitted; err != nil {
		t.Errorf("after a release: got %v, want nil", err)
	}
	for _, release := range releases[1:] {
		release()
	}
}

// An offer does not wait if the expected wait is too long.
func TestAdmitRefusesAtOnce(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetAdmission(time.Hour, 0)
	var releases []func()
	for range 2 * runtime.GOMAXPROCS(0) {
		release, err := table.Admit(t.Context(), session.RoleViewer)
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	table.SetMeanOfferTime(100 * time.Hour)
	start := time.Now()
	if _, err := table.Admit(t.Context(), session.RoleViewer); !errors.Is(err, session.ErrTooMany) {
		t.Errorf("got %v, want ErrTooMany", err)
	}
	if took := time.Since(start); took > time.Minute {
		t.Errorf("got the refusal after %v, want it at once", took)
	}
	// Once offers are handled quickly again, new ones wait.
	for range 200 {
		releases[0]()
		var err error
		if releases[0], err = table.Admit(t.Context(), session.RoleViewer); err != nil {
			t.Fatal(err)
		}
	}
	admitted := make(chan error)
	go func() {
		release, err := table.Admit(t.Context(), session.RoleViewer)
		if err == nil {
			release()
		}
		admitted <- err
	}()
	releases[0]()
	if err := <-admitted; err != nil {
		t.Errorf("after fast offers: got %v, want nil", err)
	}
	for _, release := range releases[1:] {
		release()
	}
}

// TestAdmitLimitsUnconnected checks the limit on unconnected sessions as sessions
// connect and end.
func TestAdmitLimitsUnconnected(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	table.SetAdmission(0, 3)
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
		raws[i].session.Close(session.CauseDeleted)
		<-raws[i].session.Done()
	}
	if got, want := table.Census(session.RoleViewer), (session.Census{Connecting: 2, Connected: 0, Joined: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if err := admit(); err != nil {
		t.Errorf("after one ended: %v", err)
	}
}
