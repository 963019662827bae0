package session

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// fakeTransport is a fake transport with hooks for Close and Restart.
type fakeTransport struct {
	closing func()
	refuse  func() error
}

func (e fakeTransport) Restart(negotiate.Credentials) (negotiate.Credentials, error) {
	return negotiate.Credentials{}, e.refuse()
}
func (fakeTransport) Sweep(time.Time)      {}
func (fakeTransport) Info() transport.Info { return transport.Info{} }

func (fakeTransport) Usage() transport.Usage                                { return transport.Usage{} }
func (fakeTransport) Diagnose(time.Time) diagnosis.Cause                    { return "" }
func (fakeTransport) Refine(c diagnosis.Cause, _ time.Time) diagnosis.Cause { return c }

func (e fakeTransport) Close() {
	if e.closing != nil {
		e.closing()
	}
}

// openFake adds a session with this transport to a new table.
func openFake(t *testing.T, e fakeTransport) (*Table, *Session) {
	t.Helper()
	table, err := NewTable(Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0")}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := table.Close(); err != nil {
			t.Error(err)
		}
	})
	s := table.newSession("", RolePublisher, Labels{}, func(diagnosis.Cause) {})
	s.setRemoteDescription(&negotiate.Offer{})
	if err := table.add(s, e, nil); err != nil {
		t.Fatal(err)
	}
	return table, s
}

func mustDelete(t *testing.T, ctx context.Context, table *Table, s *Session) {
	t.Helper()
	w := httptest.NewRecorder()
	if err := table.Delete(w, httptest.NewRequestWithContext(ctx, http.MethodDelete, "/", nil), s.ID()); err != nil || w.Code != http.StatusOK {
		t.Errorf("got %d, %v", w.Code, err)
	}
}

// DELETE returns only after the session has released its resources, even if the session
// was already ending, for example after close_notify.
func TestDeleteIsVisibleAtOnce(t *testing.T) {
	for _, before := range []string{"active", "ending"} {
		t.Run(before, func(t *testing.T) {
			released := make(chan struct{})
			table, s := openFake(t, fakeTransport{closing: func() { <-released }})
			table.deleteTimeout = time.Hour // so that the timeout cannot end the wait
			if before == "ending" {
				s.end(diagnosis.CausePeerClosed)
			}
			go func() {
				for !s.hasEnded() {
					time.Sleep(time.Millisecond)
				}
				close(released)
			}()
			mustDelete(t, t.Context(), table, s)
			select {
			case <-s.Done():
			default:
				t.Error("DELETE returned before the session had finished")
			}
		})
	}
}

// DELETE returns despite a session that is slow to end, at its timeout or when the
// request is cancelled.
func TestDeleteTimeout(t *testing.T) {
	released := make(chan struct{})
	table, s := openFake(t, fakeTransport{closing: func() { <-released }})
	defer close(released)
	table.deleteTimeout = time.Nanosecond
	mustDelete(t, t.Context(), table, s)
	table.deleteTimeout = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	mustDelete(t, ctx, table, s)
}

// A restart that fails because the session has just ended returns ErrNotFound rather
// than an internal error.
func TestRestartOfEndingSession(t *testing.T) {
	var s *Session
	failure := errors.New("closed below")
	_, s = openFake(t, fakeTransport{refuse: func() error { s.end(diagnosis.CausePeerClosed); return failure }})
	if _, _, err := s.Restart(&negotiate.Fragment{UFrag: "abcd", Pwd: "efgh"}); !errors.Is(err, ErrNotFound) {
		t.Errorf("got %v, want %v", err, ErrNotFound)
	}
	_, s = openFake(t, fakeTransport{refuse: func() error { return failure }})
	if _, _, err := s.Restart(&negotiate.Fragment{UFrag: "abcd", Pwd: "efgh"}); !errors.Is(err, failure) {
		t.Errorf("got %v, want %v", err, failure)
	}
}
