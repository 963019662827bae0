package gateway_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	h2 "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// floodConn is a cleartext HTTP/2 connection that sends many requests in one write.
type floodConn struct {
	net.Conn
	client string // for X-Forwarded-For; may be empty
	window uint32 // of each stream; with 0 no response body can be sent
}

// floodResult is the start of a response. The status is 0 if the stream failed.
type floodResult struct {
	status int
	at     time.Time
}

// dialFlood connects to a node from an IP address, or from any if that is empty.
func dialFlood(t *testing.T, url, from string) *floodConn {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	c, err := dialer.DialContext(t.Context(), "tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := io.WriteString(c, h2.ClientPreface); err != nil {
		t.Fatal(err)
	}
	if err := h2.NewFramer(c, nil).WriteSettings(); err != nil {
		t.Fatal(err)
	}
	return &floodConn{Conn: c, window: 1 << 20}
}

// send makes count requests, at most once on a connection, and reports a result for each.
// A "*" in path stands for the number of the request.
func (c *floodConn) send(path string, count int, results chan<- floodResult) {
	var out, block bytes.Buffer
	frames, encoder := h2.NewFramer(&out, c), hpack.NewEncoder(&block)
	frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	// Writes to a buffer cannot fail.
	_ = frames.WriteSettings(h2.Setting{ID: h2.SettingInitialWindowSize, Val: c.window})
	_ = frames.WriteWindowUpdate(0, 1<<30)
	waiting := map[uint32]bool{}
	for i := range count {
		block.Reset()
		target := strings.ReplaceAll(path, "*", strconv.Itoa(i))
		for _, f := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", c.RemoteAddr().String()}, {":path", target}, {"x-forwarded-for", c.client}} {
			_ = encoder.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
		}
		id := uint32(2*i + 1)
		waiting[id] = true
		_ = frames.WriteHeaders(h2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	}
	_, err := c.Write(out.Bytes()) // it fits into the socket's buffer
	for err == nil && len(waiting) > 0 {
		_ = c.SetDeadline(time.Now().Add(4 * testwait.HangGuard)) // if it fails, so does ReadFrame
		var frame h2.Frame
		var status int
		switch frame, err = frames.ReadFrame(); f := frame.(type) {
		case *h2.MetaHeadersFrame:
			status, _ = strconv.Atoi(f.PseudoValue("status"))
		case *h2.RSTStreamFrame:
		default:
			continue
		}
		if id := frame.Header().StreamID; waiting[id] {
			delete(waiting, id)
			results <- floodResult{status, time.Now()}
		}
	}
	for range waiting {
		results <- floodResult{0, time.Now()}
	}
}

// h2Client returns a client that uses one cleartext HTTP/2 connection.
func h2Client(t *testing.T) *http.Client {
	t.Helper()
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// fetchFrom returns the status and body of a GET that a proxy forwards for an address, or 0
// and the error.
func fetchFrom(ctx context.Context, client *http.Client, address, url string) (int, string) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	r.Header.Set("X-Forwarded-For", address)
	resp, err := client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(body)
}
