package api

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// serveOnce sends one request to a Server with one route. It returns the response and the log.
func serveOnce(t *testing.T, route Route, r *http.Request) (*Server, *httptest.ResponseRecorder, string) {
	t.Helper()
	var log strings.Builder
	s, err := New(Config{Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, route)
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return s, w, log.String()
}

func TestRouteNeedsAuth(t *testing.T) {
	if _, err := New(Config{}, Route{Method: "GET", Path: "/x", Handler: Options("")}); err == nil {
		t.Error("a route without Auth was accepted")
	}
}

// A stage that responds or fails ends the request.
func TestStageOrder(t *testing.T) {
	order := []string{"location", "auth", "place", "handler"}
	for last, name := range order {
		for _, result := range []error{nil, problem.New("not-found")} {
			if name == "auth" && result == nil {
				continue // Auth cannot respond
			}
			var got []string
			stage := func(current string) (bool, error) {
				got = append(got, current)
				if current == name {
					return result == nil, result
				}
				return false, nil
			}
			serveOnce(t, Route{
				Method: "GET", Path: "/x",
				Location: func(http.ResponseWriter, *Request) (bool, error) { return stage("location") },
				Auth:     func(*access.Authority, *Request) error { _, err := stage("auth"); return err },
				Place:    func(http.ResponseWriter, *Request) (bool, error) { return stage("place") },
				Handler:  func(http.ResponseWriter, *Request) error { _, err := stage("handler"); return err },
			}, httptest.NewRequest(http.MethodGet, "/x", nil))
			if want := order[:last+1]; !slices.Equal(got, want) {
				t.Errorf("%s returns %v: got the stages %v, want %v", name, result, got, want)
			}
		}
	}
}

// A panic fails one request. It is counted and logged, but not shown to the client.
func TestPanic(t *testing.T) {
	route := Route{Method: "GET", Path: "/x", Auth: Public, Handler: func(http.ResponseWriter, *Request) error { panic("secret") }}
	s, w, log := serveOnce(t, route, httptest.NewRequest(http.MethodGet, "/x", nil))
	if w.Code != http.StatusInternalServerError || strings.Contains(w.Body.String(), "secret") {
		t.Errorf("got %d %s, want 500 without the panic's value", w.Code, w.Body)
	}
	if w.Header().Get("Access-Control-Allow-Origin") != "*" {
		t.Error("the error has no CORS header")
	}
	if s.panics.Load() != 1 || !strings.Contains(log, "secret") {
		t.Errorf("the panic was not counted or not logged: %s", log)
	}
}

func TestErrorAfterResponseIsNotWritten(t *testing.T) {
	_, w, _ := serveOnce(t, Route{Method: "GET", Path: "/x", Auth: Public, Handler: func(w http.ResponseWriter, _ *Request) error {
		w.WriteHeader(http.StatusCreated)
		return errors.New("too late")
	}}, httptest.NewRequest(http.MethodGet, "/x", nil))
	if w.Code != http.StatusCreated || w.Body.Len() != 0 {
		t.Errorf("got %d %s, want 201 without a body", w.Code, w.Body)
	}
}

// Tokens and the path of a session URL are secrets.
func TestSecretsAreNotLogged(t *testing.T) {
	r := httptest.NewRequest(http.MethodDelete, "/s/node.capability?token=hidden-1", nil)
	r.Header.Set("Authorization", "Bearer hidden-2")
	_, _, log := serveOnce(t, Route{Method: "DELETE", Path: "/s/:session", Auth: Public, Handler: func(http.ResponseWriter, *Request) error { return session.ErrNotFound }}, r)
	if !strings.Contains(log, "session-not-found") {
		t.Errorf("the request was not logged: %s", log)
	}
	for _, secret := range []string{"capability", "hidden"} {
		if strings.Contains(log, secret) {
			t.Errorf("the log contains %q: %s", secret, log)
		}
	}
}
