package ports_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
)

const (
	headerV1  = "PROXY TCP4 192.0.2.1 192.0.2.2 4711 443\r\n"
	signature = "\r\n\r\n\x00\r\nQUIT\n"
	addresses = "\xc0\x00\x02\x01\xc0\x00\x02\x02\x12\x67\x01\xbb"
	headerV2  = signature + "\x21\x11\x00\x0c" + addresses
)

// prefixedConn sends a header in the same segment as the first write.
type prefixedConn struct {
	net.Conn
	header string
}

func (c *prefixedConn) Write(b []byte) (int, error) {
	_, err := io.WriteString(c.Conn, c.header+string(b))
	c.header = ""
	return len(b), err
}

func TestProxyHeaderOnEveryProtocol(t *testing.T) {
	serverTLS, clientTLS := certificates(t)
	s := ports.New(ports.Config{TLS: serverTLS, Proxies: netip.MustParsePrefix("127.0.0.0/8"), Log: slog.New(slog.DiscardHandler)})
	address := listen(t, s, ports.HTTP, "127.0.0.1:0")
	request := []byte("GET / HTTP/1.1\r\n")
	listeners := map[ports.Protocol]net.Listener{ports.HTTP: address}
	for _, proto := range []ports.Protocol{ports.HTTPS, ports.TURN, ports.TURNS, ports.ICE} {
		listeners[proto] = listen(t, s, proto, address.Addr().String())
	}
	for proto, first := range map[ports.Protocol][]byte{
		ports.HTTP: request, ports.HTTPS: request, ports.TURN: message(t), ports.TURNS: message(t), ports.ICE: framed(message(t)),
	} {
		for header, want := range map[string]string{
			headerV1: "192.0.2.1:4711",
			headerV2: "192.0.2.1:4711",
			"PROXY TCP6 2001:db8::1 2001:db8::2 4711 443\r\n":                                           "[2001:db8::1]:4711",
			signature + "\x21\x11\x02\x0f" + addresses + "\x04\x02\x00" + strings.Repeat("\x00", 0x200): "192.0.2.1:4711",
			"PROXY UNKNOWN\r\n":                        "",
			signature + "\x20\x00\x00\x00":             "",
			signature + "\x20\x11\x00\x0c" + addresses: "", // LOCAL ignores its addresses
		} {
			var client net.Conn = &prefixedConn{dial(t, address), header}
			if want == "" {
				want = client.LocalAddr().String()
			}
			if proto == ports.HTTPS || proto == ports.TURNS {
				client = tls.Client(client, clientTLS)
			}
			written := make(chan error, 1)
			go func() {
				_, err := client.Write(first)
				written <- err
			}()
			c, err := listeners[proto].Accept()
			if err != nil {
				t.Fatal(err)
			}
			got := make([]byte, len(first))
			if _, err := io.ReadFull(c, got); err != nil || <-written != nil || !bytes.Equal(got, first) {
				t.Errorf("%s after %.40q: got %q, %v, want %q", proto, header, got, err, first)
			}
			if c.RemoteAddr().String() != want || ports.ProxiedOf(c) == nil {
				t.Errorf("%s after %.40q: got the address %s, want %s", proto, header, c.RemoteAddr(), want)
			}
			c.Close()
		}
	}
}

func TestProxyHeaderIsRequiredOrRefused(t *testing.T) {
	loopback, other := netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")
	for _, tc := range []struct {
		proxies netip.Prefix
		header  string
		warning string
	}{
		{loopback, "", "no valid PROXY"},
		{loopback, "PROXY TCP4 nonsense\r\n", "no valid PROXY"},
		{loopback, "PROXY " + strings.Repeat("x", 200), "no valid PROXY"},
		{loopback, signature + "\x21\x11\xff\xff" + addresses, "no valid PROXY"},
		{loopback, headerV2 + headerV2, ""},
		{other, headerV1, "header was refused"},
		{other, headerV2, "header was refused"},
		{netip.Prefix{}, headerV2, "header was refused"},
	} {
		t.Run(fmt.Sprintf("%.20q", tc.header), func(t *testing.T) {
			var log bytes.Buffer
			s := ports.New(ports.Config{Proxies: tc.proxies, Log: slog.New(slog.NewTextHandler(&log, nil))})
			ln := listen(t, s, ports.TURN, "127.0.0.1:0")
			serveName(t, ln, "turn", 1)
			for range 2 {
				c := &prefixedConn{dial(t, ln), tc.header}
				if _, err := c.Write(message(t)); err != nil {
					t.Fatal(err)
				}
				if got, _ := io.ReadAll(c); len(got) > 0 { // a reset is as good as a close
					t.Errorf("got %q, want a closed connection", got)
				}
			}
			ln.Close()
			if tc.warning != "" && strings.Count(log.String(), tc.warning) != 1 {
				t.Errorf("got the log %q, want %q once", &log, tc.warning)
			}
		})
	}
}
