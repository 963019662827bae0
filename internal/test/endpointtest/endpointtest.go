// Package endpointtest provides the fixtures of the whip and whep tests.
package endpointtest

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/pion/ice/v4"
	"github.com/pion/logging"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Server serves rooms and session URLs on loopback. The test adds its endpoint's
// routes.
type Server struct {
	URL      string
	Client   *http.Client
	Routes   *http.ServeMux
	Rooms    *sfu.Rooms
	Sessions *session.Table
	Failed   chan error // errors returned by the handlers
}

// NewServer starts a server that runs until the test ends.
func NewServer(t *testing.T, cfg sfu.Config) *Server {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	routes := http.NewServeMux()
	server := httptest.NewServer(routes)
	table, err := session.NewTable(session.Config{
		Node: "n1", URL: server.URL, Media: netip.MustParseAddrPort("127.0.0.1:0"),
	}, log)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{
		URL: server.URL, Client: server.Client(), Routes: routes,
		Rooms: sfu.NewRooms(cfg, log), Sessions: table, Failed: make(chan error, 16),
	}
	t.Cleanup(func() {
		s.Client.CloseIdleConnections()
		server.Close()
		if err := table.Close(); err != nil {
			t.Error(err)
		}
		s.Rooms.Close()
	})
	s.Handle("PATCH /s/{id}", func(w http.ResponseWriter, r *http.Request) error { return table.Patch(w, r, r.PathValue("id")) })
	s.Handle("DELETE /s/{id}", func(w http.ResponseWriter, r *http.Request) error { return table.Delete(w, r, r.PathValue("id")) })
	return s
}

// Handle adds a route. If the handler returns an error, Handle sends it to s.Failed and
// responds with status 409, the problem type "refused" and a Retry-After of 3 s.
func (s *Server) Handle(pattern string, handler func(http.ResponseWriter, *http.Request) error) {
	s.Routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		err := handler(w, r)
		if err == nil {
			return
		}
		s.Failed <- err
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "3")
		w.WriteHeader(http.StatusConflict)
		_, _ = fmt.Fprintf(w, `{"type":"/problems/refused","detail":%q}`, err)
	})
}

// NewPeerConnection returns a connection that has the default codecs, uses only UDP on
// loopback and is closed when the test ends.
func NewPeerConnection(t *testing.T) *webrtc.PeerConnection {
	t.Helper()
	var media webrtc.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		t.Fatal(err)
	}
	playoutDelay := webrtc.RTPHeaderExtensionCapability{URI: "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay"}
	if err := media.RegisterHeaderExtension(playoutDelay, webrtc.RTPCodecTypeVideo); err != nil {
		t.Fatal(err)
	}
	set := webrtc.SettingEngine{
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled},
	}
	set.SetIncludeLoopbackCandidate(true)
	set.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	set.SetIPFilter(net.IP.IsLoopback)
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(&media), webrtc.WithSettingEngine(set)).
		NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pc.GracefulClose() })
	return pc
}

// CheckSlowReaders passes offer to post for more clients than can be admitted at once,
// none of which reads its response. It checks that another client is still admitted.
func (s *Server) CheckSlowReaders(
	t *testing.T, role session.Role, offer string, post func(http.ResponseWriter, *http.Request) error,
) {
	t.Helper()
	clients := 2 * runtime.GOMAXPROCS(0)
	writing, read := make(chan struct{}, clients), make(chan struct{})
	var posts sync.WaitGroup
	defer posts.Wait()
	defer close(read)
	for range clients {
		posts.Go(func() {
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(offer))
			request.Header.Set("Content-Type", "application/sdp")
			if err := post(blockedWriter{httptest.NewRecorder(), writing, read}, request); err != nil {
				t.Error(err)
			}
		})
	}
	for range clients {
		<-writing
	}
	release, err := s.Sessions.Admit(t.Context(), role)
	if err != nil {
		t.Fatalf("while %d responses are unread: %v", clients, err)
	}
	release()
}

// blockedWriter simulates a client that does not read its response.
type blockedWriter struct {
	http.ResponseWriter
	writing chan<- struct{}
	read    <-chan struct{} // closed to unblock Write
}

func (s blockedWriter) Write(b []byte) (int, error) {
	s.writing <- struct{}{}
	<-s.read
	return s.ResponseWriter.Write(b)
}
