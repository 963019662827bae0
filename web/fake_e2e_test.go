//go:build e2e

package web_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/web"
)

// fakeGateway is a minimal gateway with one publication, real media and fault
// injection.
type fakeGateway struct {
	url string
	api *webrtc.API
	// dropping makes the media socket drop all packets in both directions.
	dropping *atomic.Bool

	mu              sync.Mutex
	token           string // "" disables authentication
	refusal         *refusal
	sessions        map[string]*fakeSession
	advice          any  // the advice in every session's status, or nil
	dropVideo       bool // viewers receive only audio
	tracks          map[webrtc.RTPCodecType]*webrtc.TrackLocalStaticRTP
	requestKeyframe func() // sends a PLI to the publisher
	requests        []string
	number          int
	move            chan bool     // true sends a reconnect event, false breaks the stream; nil disables events
	lost            string        // ID of a session whose status is 404
	held            chan struct{} // if not nil, viewers' answers wait until it is closed
	layers          *fakeLayers   // nil disables layer events
}

type refusal struct {
	status int
	header map[string]string
	body   map[string]string
}

type fakeSession struct {
	pc    *webrtc.PeerConnection
	offer string
}

// lossyConn drops all packets while dropping is set.
type lossyConn struct {
	net.PacketConn
	dropping *atomic.Bool
}

func (c lossyConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, addr, err := c.PacketConn.ReadFrom(b)
		if err != nil || !c.dropping.Load() {
			return n, addr, err
		}
	}
}

func (c lossyConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	if c.dropping.Load() {
		return len(b), nil
	}
	return c.PacketConn.WriteTo(b, addr)
}

func newFakeGateway(t *testing.T, more ...func(*http.ServeMux)) *fakeGateway {
	t.Helper()
	f := &fakeGateway{
		dropping:        new(atomic.Bool),
		sessions:        make(map[string]*fakeSession),
		tracks:          make(map[webrtc.RTPCodecType]*webrtc.TrackLocalStaticRTP),
		requestKeyframe: func() {},
	}
	var lc net.ListenConfig
	socket, err := lc.ListenPacket(t.Context(), "udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("open the media socket: %v", err)
	}
	mux := webrtc.NewICEUDPMux(nil, lossyConn{PacketConn: socket, dropping: f.dropping})
	var settings webrtc.SettingEngine
	settings.SetLite(true)
	settings.SetICEUDPMux(mux)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetIncludeLoopbackCandidate(true)
	media := new(webrtc.MediaEngine)
	registry := new(interceptor.Registry)
	if err := media.RegisterDefaultCodecs(); err != nil {
		t.Fatal(err)
	}
	if err := webrtc.RegisterDefaultInterceptors(media, registry); err != nil {
		t.Fatal(err)
	}
	f.api = webrtc.NewAPI(webrtc.WithMediaEngine(media), webrtc.WithInterceptorRegistry(registry), webrtc.WithSettingEngine(settings))

	pages, err := web.New(web.Config{})
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.Handle("/{$}", pages.Index)
	routes.Handle("/play/{room}", pages.Play)
	routes.Handle("/publish/{room}", pages.Publish)
	routes.Handle("/meet/{room}", pages.Meet)
	routes.Handle("/assets/", pages.Assets)
	routes.Handle("/testdata/", http.FileServer(http.Dir(".")))
	routes.HandleFunc("POST /whip/{room}", f.guard(f.publish))
	routes.HandleFunc("POST /whip/{room}/{publication}", f.guard(f.publish))
	routes.HandleFunc("POST /whep/{room}", f.guard(f.play))
	routes.HandleFunc("POST /whep/{room}/{publication}", f.guard(f.play))
	routes.HandleFunc("PATCH /s/{id}", f.restart)
	routes.HandleFunc("DELETE /s/{id}", f.end)
	routes.HandleFunc("GET /s/{id}/status", f.status)
	routes.HandleFunc("GET /s/{id}/events", f.events)
	routes.HandleFunc("GET /s/{id}/layer-events", f.layerEvents)
	routes.HandleFunc("/s/{id}/layer", f.selectLayer)
	routes.HandleFunc("GET /v1/rooms", f.guard(f.rooms))
	// Rooms have no password. A fakeRoom's more specific join route takes precedence.
	routes.HandleFunc("POST /v1/rooms/{room}/{action}", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	})
	// Viewers may not read the room's events, so the player has no chat.
	routes.HandleFunc("GET /v1/rooms/{room}/{resource}", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	routes.HandleFunc("GET /v1/streams", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"items":[]}`)) })
	routes.HandleFunc("GET /v1/rooms/{room}/info", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"dvr":false}`)) })
	routes.HandleFunc("GET /v1/me", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"grants":[]}`)) })
	for _, add := range more {
		add(routes)
	}
	server := httptest.NewServer(f.log(routes))
	f.url = server.URL
	t.Cleanup(func() {
		f.closeAll()
		server.CloseClientConnections()
		server.Close()
		_ = mux.Close() // the socket is only for this test
		_ = socket.Close()
	})
	return f
}

func (f *fakeGateway) log(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		f.requests = append(f.requests, r.Method+" "+r.URL.RequestURI())
		f.mu.Unlock()
		next.ServeHTTP(w, r)
	})
}

// countRequests returns the number of requests that start with prefix, such as "PATCH
// /s/".
func (f *fakeGateway) countRequests(prefix string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(slices.Collect(func(yield func(string) bool) {
		for _, line := range f.requests {
			if strings.HasPrefix(line, prefix) && !yield(line) {
				return
			}
		}
	}))
}

func (f *fakeGateway) refuse(r *refusal) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refusal = r
}

func (f *fakeGateway) requireToken(token string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.token = token
}

// advise sets the advice in every session's status. An empty title clears it.
func (f *fakeGateway) advise(title, next string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.advice = nil
	if title != "" {
		f.advice = map[string]string{"title": title, "next": next, "type": "/problems/some"}
	}
}

func (f *fakeGateway) status(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	advice, lost, layer := f.advice, f.lost, f.layers.current()
	f.mu.Unlock()
	if r.PathValue("id") == lost {
		problem(w, http.StatusNotFound, map[string]string{})
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"state": "live", "cause": nil, "advice": advice, "layer": layer}) // the browser may have disconnected
}

// enableEvents gives new viewer sessions an event stream.
func (f *fakeGateway) enableEvents() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.move = make(chan bool)
}

// reconnect sends a reconnect event to a viewer.
func (f *fakeGateway) reconnect(t *testing.T) {
	t.Helper()
	f.signalViewer(t, true)
}

// lose drops a viewer's session without notice, like a killed node.
func (f *fakeGateway) lose(t *testing.T, id string) {
	t.Helper()
	f.mu.Lock()
	f.lost = id
	pc := f.sessions[id].pc
	f.mu.Unlock()
	for _, sender := range pc.GetSenders() {
		if err := pc.RemoveTrack(sender); err != nil {
			t.Fatal(err)
		}
	}
	f.signalViewer(t, false)
}

func (f *fakeGateway) signalViewer(t *testing.T, move bool) {
	t.Helper()
	select {
	case f.move <- move:
	case <-time.After(waitTimeout):
		t.Fatal("no viewer reads its events")
	}
}

func (f *fakeGateway) events(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	move := f.move
	f.mu.Unlock()
	w.Header().Set("Content-Type", "text/event-stream")
	text := ":\n\n"
	for {
		_, _ = io.WriteString(w, text) // the flush fails, too
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}
		select {
		case reconnect := <-move:
			if !reconnect {
				return
			}
			text = "event: reconnect\ndata: {}\n\n"
		case <-r.Context().Done():
			return
		}
	}
}

// hold delays the answers to viewers until release is called.
func (f *fakeGateway) hold() (release func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	held := make(chan struct{})
	f.held = held
	return sync.OnceFunc(func() { close(held) })
}

// setDropVideo stops or resumes forwarding video to viewers.
func (f *fakeGateway) setDropVideo(drop bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropVideo = drop
}

// closeAll closes all sessions, like a draining gateway.
func (f *fakeGateway) closeAll() {
	f.mu.Lock()
	sessions := f.sessions
	f.sessions = make(map[string]*fakeSession)
	clear(f.tracks)
	f.mu.Unlock()
	for _, s := range sessions {
		_ = s.pc.Close() // the error is irrelevant
	}
}

func (f *fakeGateway) guard(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		token, refusal := f.token, f.refusal
		f.mu.Unlock()
		if token != "" && r.Header.Get("Authorization") != "Bearer "+token {
			status := http.StatusUnauthorized
			if r.Header.Get("Authorization") != "" {
				status = http.StatusForbidden
			}
			problem(w, status, map[string]string{"type": "/problems/unauthorized"})
			return
		}
		if refusal != nil {
			for name, value := range refusal.header {
				w.Header().Set(name, value)
			}
			problem(w, refusal.status, refusal.body)
			return
		}
		next(w, r)
	}
}

// problem responds with a problem document, to which it adds the advice for its type, as the gateway does.
func problem(w http.ResponseWriter, status int, fields map[string]string) {
	body := map[string]any{"advice": web.AdviceFor(path.Base(fields["type"]), fields["detail"])}
	for name, value := range fields {
		body[name] = value
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the browser may have disconnected
}

func (f *fakeGateway) publish(w http.ResponseWriter, r *http.Request) {
	f.answer(w, r, func(pc *webrtc.PeerConnection) error {
		pc.OnTrack(func(remote *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
			local, err := webrtc.NewTrackLocalStaticRTP(remote.Codec().RTPCodecCapability, remote.Kind().String(), "main")
			if err != nil {
				return
			}
			f.mu.Lock()
			f.tracks[remote.Kind()] = local
			if remote.Kind() == webrtc.RTPCodecTypeVideo {
				ssrc := uint32(remote.SSRC())
				f.requestKeyframe = func() { _ = pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: ssrc}}) }
			}
			f.mu.Unlock()
			for {
				packet, _, err := remote.ReadRTP()
				if err != nil {
					return
				}
				packet.Extension, packet.Extensions = false, nil
				f.mu.Lock()
				dropVideo := f.dropVideo && remote.Kind() == webrtc.RTPCodecTypeVideo
				if f.layers.current()["paused"] == true && remote.Kind() == webrtc.RTPCodecTypeVideo {
					packet.Payload, packet.Marker = make([]byte, 8), false // like a probe: a packet without a frame
				}
				f.mu.Unlock()
				if dropVideo {
					continue
				}
				_ = local.WriteRTP(packet) // a viewer that left is not an error
			}
		})
		return nil
	})
}

func (f *fakeGateway) play(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	tracks := []*webrtc.TrackLocalStaticRTP{}
	for _, track := range f.tracks {
		tracks = append(tracks, track)
	}
	requestKeyframe, held, hasEvents := f.requestKeyframe, f.held, f.move != nil
	f.mu.Unlock()
	if held != nil {
		select {
		case <-held:
		case <-r.Context().Done():
			return
		}
	}
	if len(tracks) == 0 {
		w.Header().Set("Retry-After", "1")
		problem(w, http.StatusConflict, map[string]string{"type": "/problems/not-live", "title": "not live"})
		return
	}
	if hasEvents {
		w.Header().Set("Link", `</s/any/events>; rel="urn:ietf:params:whep:ext:core:server-sent-events"`)
	}
	f.answer(w, r, func(pc *webrtc.PeerConnection) error {
		for _, track := range tracks {
			sender, err := pc.AddTrack(track)
			if err != nil {
				return err
			}
			go func() { // ends with the connection
				for {
					packets, _, err := sender.ReadRTCP()
					if err != nil {
						return
					}
					if slices.ContainsFunc(packets, func(p rtcp.Packet) bool { _, is := p.(*rtcp.PictureLossIndication); return is }) {
						requestKeyframe()
					}
				}
			}()
		}
		pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
			if state == webrtc.PeerConnectionStateConnected {
				requestKeyframe()
			}
		})
		return nil
	})
}

func (f *fakeGateway) answer(w http.ResponseWriter, r *http.Request, prepare func(*webrtc.PeerConnection) error) {
	offer, err := io.ReadAll(io.LimitReader(r.Body, 1<<16))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	pc, err := f.api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	f.mu.Lock()
	f.number++
	id := strconv.Itoa(f.number)
	f.sessions[id] = &fakeSession{pc: pc, offer: string(offer)}
	if f.layers != nil {
		w.Header().Add("Link", `</s/`+id+`/layer-events>; rel="urn:ietf:params:whep:ext:core:server-sent-events"`)
		w.Header().Add("Link", `</s/`+id+`/layer>; rel="urn:ietf:params:whep:ext:core:layer"`)
	}
	f.mu.Unlock()
	if err := prepare(pc); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	answer, err := negotiate(pc, string(offer))
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	w.Header().Set("Content-Type", "application/sdp")
	w.Header().Set("Location", "/s/"+id)
	w.Header().Set("Etag", `"1"`)
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, answer) // the browser may have disconnected
}

func negotiate(pc *webrtc.PeerConnection, offer string) (string, error) {
	if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer}); err != nil {
		return "", err
	}
	answer, err := pc.CreateAnswer(nil)
	if err != nil {
		return "", err
	}
	gathered := webrtc.GatheringCompletePromise(pc)
	if err := pc.SetLocalDescription(answer); err != nil {
		return "", err
	}
	<-gathered
	return pc.LocalDescription().SDP, nil
}

// restart handles an ICE restart by renegotiating the original offer with the
// fragment's credentials.
func (f *fakeGateway) restart(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<16)) // an empty body fails below
	f.mu.Lock()
	s := f.sessions[r.PathValue("id")]
	f.mu.Unlock()
	if s == nil || r.Header.Get("If-Match") == "" {
		problem(w, http.StatusNotFound, map[string]string{})
		return
	}
	offer := s.offer
	for _, name := range []string{"a=ice-ufrag:", "a=ice-pwd:"} {
		offer = replaceLines(offer, name, lineOf(string(body), name))
	}
	answer, err := negotiate(s.pc, offer)
	if err != nil {
		problem(w, http.StatusUnprocessableEntity, map[string]string{"detail": err.Error()})
		return
	}
	w.Header().Set("Content-Type", "application/trickle-ice-sdpfrag")
	w.Header().Set("Etag", `"2"`)
	_, _ = io.WriteString(w, lineOf(answer, "a=ice-ufrag:")+"\r\n"+lineOf(answer, "a=ice-pwd:")+"\r\n") // as above
}

func lineOf(sdp, prefix string) string {
	for line := range strings.SplitSeq(sdp, "\r\n") {
		if strings.HasPrefix(line, prefix) {
			return line
		}
	}
	return ""
}

func replaceLines(sdp, prefix, with string) string {
	lines := strings.Split(sdp, "\r\n")
	for i, line := range lines {
		if strings.HasPrefix(line, prefix) {
			lines[i] = with
		}
	}
	return strings.Join(lines, "\r\n")
}

func (f *fakeGateway) end(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	s := f.sessions[r.PathValue("id")]
	delete(f.sessions, r.PathValue("id"))
	f.mu.Unlock()
	if s == nil {
		problem(w, http.StatusNotFound, map[string]string{})
		return
	}
	_ = s.pc.Close() // the error is irrelevant
}

func (f *fakeGateway) rooms(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	live := len(f.tracks) > 0
	f.mu.Unlock()
	items := []map[string]any{}
	if live {
		items = append(items,
			map[string]any{"name": "garden", "live": true, "publications": 1, "viewers": 1},
			map[string]any{"name": "stage-2.main", "live": true, "publications": 2, "viewers": 1208},
		)
	}
	if r.URL.Query().Get("live") != "true" {
		items = append(items, map[string]any{"name": "quiet", "live": false})
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"items": items, "next": nil}) // as above
}
