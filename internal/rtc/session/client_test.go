package session_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startEndpoint starts a third-party endpoint that answers each offer with a new
// PeerConnection.
func startEndpoint(t *testing.T, links ...string) (url string, offers <-chan string) {
	t.Helper()
	got := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offer, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
			return
		}
		pc := connection(t, webrtc.Configuration{})
		if err := pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: string(offer)}); err != nil {
			t.Error(err)
			return
		}
		answer, err := pc.CreateAnswer(nil)
		if err != nil {
			t.Error(err)
			return
		}
		got <- string(offer)
		for _, l := range links {
			w.Header().Add("Link", l)
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, answer.SDP) // the client reports any failure
	}))
	t.Cleanup(server.Close)
	return server.URL, got
}

func connection(t *testing.T, config webrtc.Configuration) *webrtc.PeerConnection {
	t.Helper()
	settings := webrtc.SettingEngine{}
	settings.SetIncludeLoopbackCandidate(true)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pc.Close() }) // may be closed already
	return pc
}

// receiver returns a PeerConnection with only a data channel, which needs no codec.
func receiver(t *testing.T, config webrtc.Configuration) *webrtc.PeerConnection {
	t.Helper()
	pc := connection(t, config)
	if _, err := pc.CreateDataChannel("data", nil); err != nil {
		t.Fatal(err)
	}
	return pc
}

func TestClientUsesLinkedICEServers(t *testing.T) {
	stun := "stun:192.0.2.1:3478"
	turn := "turn:192.0.2.1:3478?transport=tcp"
	links := []string{
		"<" + stun + `>; rel="ice-server"`,
		"<" + turn + `>; rel=ice-server; username="1700000000:a"; credential="abc="; credential-type="password", </events>; rel="other"`,
		`<turn:192.0.2.1>; rel="ice-server"`, // without credentials
		`<http://192.0.2.1>; rel="ice-server"`,
	}
	own := []webrtc.ICEServer{{URLs: []string{"stun:127.0.0.1:1"}}}
	for _, tt := range []struct {
		name string
		have []webrtc.ICEServer
		want []webrtc.ICEServer
	}{
		{"none before", nil, []webrtc.ICEServer{
			{URLs: []string{stun}, Credential: ""}, {URLs: []string{turn}, Username: "1700000000:a", Credential: "abc="},
		}},
		{"its own", own, own},
	} {
		t.Run(tt.name, func(t *testing.T) {
			url, offers := startEndpoint(t, links...)
			pc := receiver(t, webrtc.Configuration{ICEServers: tt.have})
			trickle := tt.have != nil // its own server never responds, so gather after the offer
			if _, err := (&whipclient.Client{URL: url, Trickle: trickle}).Open(t.Context(), pc); err != nil {
				t.Fatal(err)
			}
			if has := strings.Contains(<-offers, "a=candidate:"); has == trickle {
				t.Errorf("got candidates in the offer = %v, want the opposite", has)
			}
			if got := pc.GetConfiguration().ICEServers; !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got  %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// A client that gathers after the answer uses the answer's ICE servers immediately.
func TestClientGathersAfterTheAnswer(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		trickle bool
		config  webrtc.Configuration
		link    string
	}{
		{"trickle", true, webrtc.Configuration{}, "<stun:%s>; rel=ice-server"},
		{"relay alone", false, webrtc.Configuration{ICETransportPolicy: webrtc.ICETransportPolicyRelay}, "<turn:%s>; rel=ice-server; username=a; credential=b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			server, err := net.ListenPacket("udp4", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = server.Close() })
			url, offers := startEndpoint(t, strings.Replace(tt.link, "%s", server.LocalAddr().String(), 1))
			if _, err := (&whipclient.Client{URL: url, Trickle: tt.trickle}).Open(t.Context(), receiver(t, tt.config)); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(<-offers, "a=candidate:") {
				t.Error("the offer has candidates")
			}
			if err := server.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
				t.Fatal(err)
			}
			datagram := make([]byte, 1500)
			n, client, err := server.ReadFrom(datagram)
			if err != nil {
				t.Fatalf("the server in the Link header got no request: %v", err)
			}
			// Without a response, closing would wait eight seconds for the client's retransmissions.
			request := &stun.Message{Raw: datagram[:n]}
			if err := request.Decode(); err != nil {
				t.Fatal(err)
			}
			refusal := stun.MustBuild(request, stun.NewType(request.Type.Method, stun.ClassErrorResponse), stun.CodeBadRequest)
			if _, err := server.WriteTo(refusal.Raw, client); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestClientReturnsResponseError(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/empty-answer" {
			w.Header().Set("Location", "/session")
			w.WriteHeader(http.StatusCreated)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	check := func(call string, err error) {
		t.Helper()
		if e, ok := errors.AsType[*whipclient.ResponseError](err); !ok || e.Status != http.StatusForbidden {
			t.Errorf("%s: got %v (%T), want a *ResponseError with status 403", call, err, err)
		}
	}
	client := &whipclient.Client{URL: server.URL, Trickle: true}
	_, err := client.Open(t.Context(), receiver(t, webrtc.Configuration{}))
	check("Open", err)
	check("Stay", client.Stay(t.Context(), whipclient.Staying{
		Connect: func() (*webrtc.PeerConnection, error) { return receiver(t, webrtc.Configuration{}), nil },
		Told:    func(step whipclient.StayStep) { check("Told", step.Err) },
	}))

	// The error of the DELETE that follows an unusable answer is wrapped.
	client.URL += "/empty-answer"
	_, err = client.Open(t.Context(), receiver(t, webrtc.Configuration{}))
	check("Open with a failed DELETE", err)
}
