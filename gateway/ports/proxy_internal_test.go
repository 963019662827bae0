package ports

import (
	"bytes"
	"container/list"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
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

// TestProxyIsNotCountedByAddress checks that pending connections count against clients, and time out.
func TestProxyIsNotCountedByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &port{
			cfg:   &Config{Patience: time.Second, Proxies: netip.MustParsePrefix("10.0.0.0/8"), Log: slog.New(slog.DiscardHandler)},
			stats: &counters{}, pending: newPendingSet(), limiter: &limiter{limit: maxPending, open: map[*conn]*list.Element{}},
		}
		var proxies []net.Conn
		for range maxPendingPerSource + 1 {
			proxy, node := net.Pipe()
			proxies = append(proxies, proxy)
			p.handle(&fakeConn{Conn: node, at: "10.0.0.1:1000"})
		}
		if got := p.stats.overLimit.Load(); got != 0 {
			t.Errorf("%d connections of the proxy were refused, want 0", got)
		}
		for _, proxy := range proxies {
			if _, err := io.WriteString(proxy, "PROXY TCP4 192.0.2.1 192.0.2.2 4711 443\r\n"); err != nil {
				t.Fatal(err)
			}
		}
		p.wg.Wait()
		if got := p.stats.overLimit.Load(); got != 1 || p.pending.conns.Len() != 0 || len(p.pending.perSource) != 0 {
			t.Errorf("%d connections of one client were refused, want 1; %d remain pending", got, p.pending.conns.Len())
		}
	})
}
