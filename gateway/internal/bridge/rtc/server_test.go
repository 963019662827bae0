package rtc

import (
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const secret = "MARKER"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func remote(address string) bridge.Remote {
	return bridge.Remote{URL: must(url.Parse(address)), Secret: secret}
}

func newDialer(t testing.TB, allow ...string) *dial.Dialer {
	t.Helper()
	return dial.New(dial.Config{Allow: must(dial.ParseAllow(allow)), OnlyAllowed: true, Env: sim.NodeEnv(t)})
}

// serve returns the URL of a server that runs until the test ends.
func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	s := sim.NewServer(t, handler)
	t.Cleanup(s.Close)
	return s.URL
}

// server has the endpoints /whip and /whep of one room, on the test's network.
type server struct {
	url      string
	env      *env.Env // of the media socket
	routes   http.ServeMux
	sessions *session.Table
	rooms    *sfu.Rooms
	deleted  atomic.Int32
	tokens   atomic.Int32 // requests with the secret as their token
}

func newServer(t *testing.T) *server {
	t.Helper()
	s, log := &server{env: sim.NodeEnv(t)}, slog.New(slog.DiscardHandler)
	s.url = serve(t, s.routes.ServeHTTP)
	s.sessions = must(session.NewTable(session.Config{Node: "n1", URL: s.url, Media: netip.MustParseAddrPort("127.0.0.1:0"), Env: s.env}, log))
	rooms := sfu.NewRooms(sfu.DefaultConfig(), log)
	s.rooms = rooms
	t.Cleanup(func() {
		s.sessions.Close()
		rooms.Close()
	})
	for pattern, handler := range map[string]func(http.ResponseWriter, *http.Request, session.Labels) error{
		"POST /whip": (&whip.Endpoint{Rooms: rooms, Sessions: s.sessions}).Post,
		"POST /whep": (&whep.Endpoint{Rooms: rooms, Sessions: s.sessions}).Post,
		"PATCH /s/{id}": func(w http.ResponseWriter, r *http.Request, _ session.Labels) error {
			return s.sessions.Patch(w, r, r.PathValue("id"))
		},
		"DELETE /s/{id}": func(w http.ResponseWriter, r *http.Request, _ session.Labels) error {
			s.deleted.Add(1)
			return s.sessions.Delete(w, r, r.PathValue("id"))
		},
	} {
		s.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer "+secret {
				s.tokens.Add(1)
			}
			if r.Referer() != "" {
				t.Errorf("got the Referer %q", r.Referer())
			}
			if err := handler(w, r, session.Labels{Room: "demo"}); err != nil {
				http.Error(w, err.Error(), http.StatusConflict)
			}
		})
	}
	return s
}

func (s *server) host() *memnet.Host { return s.env.Network.(*memnet.Host) }
