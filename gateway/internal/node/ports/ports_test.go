package ports_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const limit = 10 * time.Second

// certificates returns a server configuration and a client configuration that trusts
// it.
func certificates(t *testing.T) (server, client *tls.Config) {
	t.Helper()
	srv := httptest.NewTLSServer(http.NotFoundHandler())
	defer srv.Close()
	transport, ok := srv.Client().Transport.(*http.Transport)
	if !ok {
		t.Fatal("no transport")
	}
	defer transport.CloseIdleConnections()
	return &tls.Config{Certificates: srv.TLS.Certificates, MinVersion: tls.VersionTLS12},
		&tls.Config{RootCAs: transport.TLSClientConfig.RootCAs, ServerName: "example.com", MinVersion: tls.VersionTLS12}
}

func listen(t *testing.T, s *ports.Ports, proto ports.Protocol, address string) net.Listener {
	t.Helper()
	ln, err := s.Listen(proto, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func dial(t *testing.T, ln net.Listener) net.Conn {
	t.Helper()
	c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(limit)); err != nil {
		t.Fatal(err)
	}
	return c
}

// serveName replies to every connection with name and the first prefixLen bytes
// received.
func serveName(t *testing.T, ln net.Listener, name string, prefixLen int) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			b := make([]byte, prefixLen)
			if _, err := io.ReadFull(c, b); err == nil {
				_, _ = c.Write(append([]byte(name+" "), b...))
			}
			_ = c.Close()
		}
	}()
	t.Cleanup(func() {
		_ = ln.Close()
		<-done
	})
}

func message(t *testing.T) []byte {
	t.Helper()
	m, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername("someone"), stun.Fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

func framed(packet []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(packet))), packet...)
}

// TestOnePort serves all protocols on one address.
func TestOnePort(t *testing.T) {
	serverTLS, clientTLS := certificates(t)
	s := ports.New(ports.Config{TLS: serverTLS, Log: slog.New(slog.DiscardHandler)})
	first := listen(t, s, ports.HTTPS, "127.0.0.1:0")
	const prefixLen = 22 // every client sends at least this much
	serveName(t, first, "https", prefixLen)
	for _, proto := range []ports.Protocol{ports.HTTP, ports.TURN, ports.TURNS, ports.ICE, ports.RTMP, ports.RTMPS} {
		ln := listen(t, s, proto, first.Addr().String())
		if ln.Addr().String() != first.Addr().String() {
			t.Fatalf("%s listens at %s, want %s", proto, ln.Addr(), first.Addr())
		}
		serveName(t, ln, proto.String(), prefixLen)
	}
	rtmp := append([]byte{3}, make([]byte, prefixLen-1)...)
	get := []byte("GET /healthz HTTP/1.1\r\nHost: example.com\r\n\r\n")
	for name, c := range map[string]struct {
		inTLS bool
		alpn  []string
		send  []byte
		want  string
	}{
		"HTTP/1":                 {send: get, want: "http"},
		"HTTP/2 in clear text":   {send: []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), want: "http"},
		"HTTPS of a browser":     {inTLS: true, alpn: []string{"h2", "http/1.1"}, send: get, want: "https"},
		"HTTPS of an encoder":    {inTLS: true, send: get, want: "https"},
		"TURN":                   {send: message(t), want: "turn"},
		"TURN in TLS":            {inTLS: true, send: message(t), want: "turns"},
		"TURN in TLS, with ALPN": {inTLS: true, alpn: []string{"stun.turn"}, send: message(t), want: "turns"},
		"ICE-TCP":                {send: framed(message(t)), want: "ice-tcp"},
		"RTMP":                   {send: rtmp, want: "rtmp"},
		"RTMPS":                  {inTLS: true, send: rtmp, want: "rtmps"},
	} {
		t.Run(name, func(t *testing.T) {
			client := dial(t, first)
			if c.inTLS {
				cfg := clientTLS.Clone()
				cfg.NextProtos = c.alpn
				client = tls.Client(client, cfg)
			}
			// Send byte by byte, as on a slow network.
			for _, b := range c.send {
				if _, err := client.Write([]byte{b}); err != nil {
					break // the server has already responded
				}
			}
			response := make([]byte, len(c.want)+1+prefixLen)
			if _, err := io.ReadFull(client, response); err != nil {
				t.Fatal(err)
			}
			if want := append([]byte(c.want+" "), c.send[:prefixLen]...); !bytes.Equal(response, want) {
				t.Errorf("got %q, want %q", response, want)
			}
		})
	}
	// A connection is counted after its listener has accepted it, possibly after the response.
	want := map[string]uint64{"https": 2, "http": 2, "turns": 2, "turn": 1, "ice-tcp": 1, "rtmp": 1, "rtmps": 1}
	for deadline := time.Now().Add(testwait.HangGuard); !maps.Equal(s.Stats().Taken, want); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("got %v, want %v", s.Stats().Taken, want)
		}
	}
}

// TestHTTPServer checks HTTP/1 and HTTP/2 with real clients, and that Request.TLS is
// set even if the port has peeked inside TLS.
func TestHTTPServer(t *testing.T) {
	serverTLS, clientTLS := certificates(t)
	s := ports.New(ports.Config{TLS: serverTLS, Log: slog.New(slog.DiscardHandler)})
	ln := listen(t, s, ports.HTTPS, "127.0.0.1:0")
	listen(t, s, ports.TURNS, ln.Addr().String())
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	srv := &http.Server{
		ReadHeaderTimeout: limit, Protocols: protocols,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.TLS == nil {
				http.Error(w, "no TLS", http.StatusInternalServerError)
				return
			}
			_, _ = io.WriteString(w, r.Proto)
		}),
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(ln) }()
	for want, alpn := range map[string][]string{"HTTP/2.0": {"h2"}, "HTTP/1.1": {"http/1.1"}, "HTTP/1.1 ": nil} {
		cfg := clientTLS.Clone()
		cfg.NextProtos = alpn
		transport := &http.Transport{
			ForceAttemptHTTP2: alpn != nil && alpn[0] == "h2",
			DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				return (&tls.Dialer{Config: cfg}).DialContext(ctx, network, address)
			},
		}
		client := &http.Client{Transport: transport, Timeout: limit}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+ln.Addr().String(), http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(req)
		if err != nil {
			t.Fatalf("%v: %v", alpn, err)
		}
		body, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if string(body) != strings.TrimSpace(want) {
			t.Errorf("%v: got %q, want %q", alpn, body, want)
		}
		transport.CloseIdleConnections()
	}
	if err := srv.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("got %v, want ErrServerClosed", err)
	}
}

// wantClosed waits until the peer closes a connection.
func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	_, err := c.Read(make([]byte, 1))
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want EOF or a reset", err)
	}
}

// TestUnidentifiedConnectionsAreClosed covers clients that send nothing, too little, or
// a protocol without a listener.
func TestUnidentifiedConnectionsAreClosed(t *testing.T) {
	s := ports.New(ports.Config{Patience: 50 * time.Millisecond, Log: slog.New(slog.DiscardHandler)})
	ln := listen(t, s, ports.HTTP, "127.0.0.1:0")
	serveName(t, ln, "http", 1)
	for name, send := range map[string]string{
		"silent":              "",
		"too slow":            "\x00\x01",
		"of another protocol": "\x80nothing that is known",
		"without a listener":  string(framed(message(t))),
		"TLS not configured":  "\x16\x03\x01\x00\x05hello",
	} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, ln)
			if _, err := io.WriteString(c, send); err != nil {
				t.Fatal(err)
			}
			wantClosed(t, c)
		})
	}
	_ = ln.Close() // waits for the pending connections
	if got := s.Stats().Unknown; got != 5 {
		t.Errorf("got %d unknown connections, want 5", got)
	}
}

func TestListen(t *testing.T) {
	s := ports.New(ports.Config{Log: slog.New(slog.DiscardHandler)})
	if _, err := s.Listen(ports.HTTPS, "127.0.0.1:0"); !errors.Is(err, ports.ErrNoCertificate) {
		t.Errorf("got %v, want %v", err, ports.ErrNoCertificate)
	}
	ln := listen(t, s, ports.HTTP, "127.0.0.1:0")
	address := ln.Addr().String()
	if other := listen(t, s, ports.TURN, "127.0.0.1:0"); other.Addr().String() == address {
		t.Error("port 0 shared the port of another listener")
	}
	if _, err := s.Listen(ports.HTTP, address); err == nil {
		t.Error("two listeners for the same protocol and address, want an error")
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("all addresses", func(t *testing.T) {
		testenv.Need(t, testenv.Linux) // macOS allows both listeners
		if _, err := s.Listen(ports.TURN, "0.0.0.0:"+port); !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), address) {
			t.Errorf("got %v, want an error that names %s", err, address)
		}
	})
	if _, err = ports.New(ports.Config{}).Listen(ports.HTTP, address); !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), "another node") {
		t.Errorf("got %v, want an error that mentions another node", err)
	}

	// The port stays open until its last listener closes.
	turn := listen(t, s, ports.TURN, address)
	if err := ln.Close(); err != nil {
		t.Error(err)
	}
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want %v", err, net.ErrClosed)
	}
	serveName(t, turn, "turn", 1)
	client := dial(t, turn)
	if _, err := client.Write(message(t)); err != nil {
		t.Fatal(err)
	}
	if response := make([]byte, 5); true {
		if _, err := io.ReadFull(client, response); err != nil || string(response) != "turn " {
			t.Errorf("got %q, %v", response, err)
		}
	}
	silent := dial(t, turn)
	if err := turn.Close(); err != nil {
		t.Error(err)
	}
	wantClosed(t, silent)
	again, err := s.Listen(ports.HTTP, address)
	if err != nil {
		t.Fatalf("listen after closing all listeners: %v", err)
	}
	if err := again.Close(); err != nil {
		t.Error(err)
	}
}
