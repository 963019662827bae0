//go:build e2e

package media_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/pion/turn/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestOnePort checks that a single port serves media over UDP, TCP and TURN as well as
// all HTTP traffic.
func TestOnePort(t *testing.T) { //nolint:paralleltest // real sockets; see the package comment
	t.Run("TLS", func(t *testing.T) { testOnePort(t, fixture.WithCertificate(t)) })
	t.Run("no TLS", func(t *testing.T) { testOnePort(t, func(*gateway.Config) {}) })
}

func testOnePort(t *testing.T, secure func(*gateway.Config)) {
	t.Helper()
	n := gatewaytest.Start(t, secure, fixture.WithOneAddress)
	inTLS := strings.HasPrefix(n.LocalURL(), "https:")
	_, address, _ := strings.Cut(n.LocalURL(), "://")
	if got := n.MediaAddr().String(); got != address {
		t.Fatalf("media is at %s, want %s", got, address)
	}
	tlsConfig := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	protocols := new(http.Protocols)
	protocols.SetHTTP2(inTLS)
	protocols.SetUnencryptedHTTP2(!inTLS)
	transportH2 := &http.Transport{Protocols: protocols, TLSClientConfig: tlsConfig}
	transportH1 := &http.Transport{TLSClientConfig: tlsConfig}
	defer transportH2.CloseIdleConnections()
	defer transportH1.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), 2*fixture.WaitTimeout)
	defer cancel()
	client := &http.Client{Transport: transportH2}

	// Subscribe to the room's events before the clients join.
	conn, _, err := websocket.Dial(ctx, n.LocalURL()+"/v1/rooms/demo/events", &websocket.DialOptions{HTTPClient: &http.Client{Transport: transportH1}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }() // the node may have ended it
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.LocalURL()+"/v1/rooms/demo/events", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/event-stream")
	stream, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Body.Close() }() // the stream never ends
	if stream.ProtoMajor != 2 {
		t.Errorf("got events over %s, want HTTP/2", stream.Proto)
	}

	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	codec := fixture.CodecNamed(t, "VP8")
	gatewaytest.PublishBy(t, n.LocalURL(), "demo", 30, gatewaytest.Way{HTTP: client, Tune: fixture.OverTCP}, codec)
	for transport, opts := range map[string]gatewaytest.Way{
		"udp":             {HTTP: client},
		"tcp":             {HTTP: client, Tune: fixture.OverTCP},
		"relay, over UDP": gatewaytest.RelayedBy(t, client, n.LocalURL()+"/whep/demo", "transport=udp"),
		"relay, over TCP": gatewaytest.RelayedBy(t, client, n.LocalURL()+"/whep/demo", "turn:"+address+"?transport=tcp"),
	} {
		v := gatewaytest.ViewBy(t, n.LocalURL(), "demo", opts, codec)
		select {
		case <-v.Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Errorf("no frame over %s", transport)
		}
	}

	resp, err := client.Get(n.LocalURL() + "/v1/rooms/demo/sessions")
	if err != nil {
		t.Fatal(err)
	}
	var sessions struct{ Items []struct{ Transport string } }
	if err := errors.Join(json.NewDecoder(resp.Body).Decode(&sessions), resp.Body.Close()); err != nil {
		t.Fatal(err)
	}
	transports := map[string]int{}
	for _, s := range sessions.Items {
		transports[s.Transport]++
	}
	if want := map[string]int{"udp": 1, "tcp": 2, "relay": 2}; !maps.Equal(transports, want) {
		t.Errorf("got the transports %v, want %v", transports, want)
	}

	for name, next := range map[string]func() (string, error){
		"WebSocket": func() (string, error) {
			_, text, err := conn.Read(ctx)
			return string(text), err
		},
		"event stream": lineByLine(stream.Body),
	} {
		for {
			text, err := next()
			if err != nil {
				t.Errorf("%s: no publication.started event: %v", name, err)
				break
			}
			if strings.Contains(text, "publication.started") {
				break
			}
		}
	}
	if inTLS {
		testTURNS(t, address, gatewaytest.RelayedBy(t, client, n.LocalURL()+"/whep/demo", "turns:").ICE.ICEServers[0], tlsConfig)
	}
}

func lineByLine(r interface{ Read([]byte) (int, error) }) func() (string, error) {
	b := bufio.NewReader(r)
	return func() (string, error) { return b.ReadString('\n') }
}

// testTURNS obtains a TURN allocation over TLS, with and without ALPN.
func testTURNS(t *testing.T, address string, server webrtc.ICEServer, tlsConfig *tls.Config) {
	t.Helper()
	for _, alpn := range [][]string{nil, {"stun.turn"}} {
		own := tlsConfig.Clone()
		own.NextProtos = alpn
		conn, err := (&tls.Dialer{Config: own}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		credential, ok := server.Credential.(string)
		if !ok {
			t.Fatalf("the credential is %v", server.Credential)
		}
		client, err := turn.NewClient(&turn.ClientConfig{
			TURNServerAddr: address, Username: server.Username, Password: credential, Conn: turn.NewSTUNConn(conn),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Listen(); err != nil {
			t.Fatal(err)
		}
		relayed, err := client.Allocate()
		if err != nil {
			t.Errorf("ALPN %q: %v", alpn, err)
		} else if host, _, _ := net.SplitHostPort(relayed.LocalAddr().String()); host == "" {
			t.Errorf("the relayed address is %s", relayed.LocalAddr())
		} else if err := relayed.Close(); err != nil {
			t.Error(err)
		}
		client.Close()
		_ = conn.Close() // the client may have closed it
	}
}
