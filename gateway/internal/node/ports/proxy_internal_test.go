package ports

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/pending"
)

// readerConn is a connection that can only be read.
type readerConn struct {
	net.Conn
	r io.Reader
}

func (c readerConn) Read(b []byte) (int, error) { return c.r.Read(b) }

// FuzzProxyHeader checks that segmentation changes nothing and that the payload stays intact.
func FuzzProxyHeader(f *testing.F) {
	f.Add([]byte("PROXY TCP4 192.0.2.1 192.0.2.2 4711 443\r\nGET /"))
	f.Add([]byte("PROXY UNKNOWN\r\n"))
	f.Add([]byte("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x14\xc0\x00\x02\x01\xc0\x00\x02\x02\x12\x67\x01\xbb\x20\x00\x05\x01\x00\x00\x00\x00\x16\x03"))
	f.Add([]byte("POST / HTTP/1.1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		read := func(r io.Reader) string {
			c := &conn{Conn: readerConn{r: r}}
			if c.readProxyHeader() != nil {
				return "refused"
			}
			k, _ := c.sniff() // the input may end first
			payload, err := io.ReadAll(c)
			if err != nil || !bytes.HasSuffix(data, payload) || !bytes.HasPrefix(data, []byte("PROXY ")) && !bytes.HasPrefix(data, []byte("\r\n")) {
				t.Fatalf("got the payload %q, %v", payload, err)
			}
			return fmt.Sprint(c.proxied.client, c.proxied.TLS, k, string(payload))
		}
		if whole, split := read(bytes.NewReader(data)), read(iotest.OneByteReader(bytes.NewReader(data))); whole != split {
			t.Errorf("got %s byte by byte, want %s", split, whole)
		}
	})
}

// fakeConn is a connection with a given remote address.
type fakeConn struct {
	net.Conn
	at string
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.at))
}

// TestProxyIsNotCountedByAddress checks that pending connections count against clients, and time out.
func TestProxyIsNotCountedByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Patience: time.Second, Proxies: netip.MustParsePrefix("10.0.0.0/8"), Log: slog.New(slog.DiscardHandler)})
		s.limiter.limit = math.MaxInt
		p := &port{cfg: &s.cfg, stats: &s.stats, pending: s.pending, limiter: &s.limiter, ctx: t.Context()}
		connect := func(client string) net.Conn {
			proxy, node := net.Pipe()
			p.handle(&fakeConn{Conn: node, at: "10.0.0.1:1000"})
			if _, err := io.WriteString(proxy, "PROXY TCP4 "+client+" 192.0.2.2 4711 443\r\n"); err != nil {
				t.Fatal(err)
			}
			return proxy
		}
		oldest := connect("198.51.100.1")
		synctest.Wait()
		for range pending.MaxConnections {
			connect("192.0.2.1")
		}
		if _, err := oldest.Write([]byte{0}); err != nil {
			t.Errorf("another client of the proxy was dropped: %v", err)
		}
		p.wg.Wait()
		if got := s.Stats().Crowded; got != 1 || p.pending.Len() != 0 {
			t.Errorf("%d connections of one client were dropped, want 1; %d remain pending", got, p.pending.Len())
		}
	})
}
