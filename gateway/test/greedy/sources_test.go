//go:build e2e && linux && !race

package greedy_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const sourcesPerRoom = 16

// server serves the caller's sources on l. It calls reached for each that gets to the caller's stage.
type server func(c *caller, l net.Listener, reached func())

func sourceWay(scheme string, serve server) way {
	pull := func(c *caller) {
		count := c.size.sessions
		if c.stage == handshake || c.stage == admitted {
			count = 40 * sourcesPerRoom
		}
		url, reached := c.startServer(scheme, serve)
		for len(c.rooms)*sourcesPerRoom < count {
			c.addRoom()
		}
		c.open(count, func(ctx context.Context, i int) error { return c.putSource(ctx, i, url) })
		c.awaitSources(reached, int(c.opened.Load()))
	}
	return way{
		name: scheme + " source", scheme: scheme, carriesMedia: true, credentials: []credential{tenant},
		drivers: map[stage]driver{handshake: pull, admitted: pull, live: pull, stalled: pull, notReading: pull},
	}
}

func (c *caller) startServer(scheme string, serve server) (url string, reached *atomic.Int64) {
	l := c.listen()
	url, reached = fmt.Sprintf("%s://%s/stream", scheme, l.Addr()), new(atomic.Int64)
	if strings.HasSuffix(scheme, "s") {
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{c.node.certificate}})
	}
	c.running.Go(func() { serve(c, l, func() { reached.Add(1) }) })
	return url, reached
}

// listen returns a listener that is closed when the caller leaves.
func (c *caller) listen() net.Listener {
	c.t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(greedyIP.String(), "0"))
	if err != nil {
		c.t.Fatal(err)
	}
	c.keep(l)
	return l
}

func (c *caller) putSource(ctx context.Context, i int, url string) error {
	room, name := c.place(i)
	return c.owner.do(ctx, "PUT", "/v1/rooms/"+room+"/sources/"+name, fmt.Sprintf(`{"url":%q}`, url)).err()
}

// awaitSources waits for the first source, and then for the others as long as more of them come.
// The node may let them wait.
func (c *caller) awaitSources(reached *atomic.Int64, count int) {
	c.t.Helper()
	testwait.Eventually(c.t, "a source connects", func() bool { return reached.Load() > 0 })
	for before := int64(0); reached.Load() > before && reached.Load() < int64(count); time.Sleep(500 * time.Millisecond) {
		before = reached.Load()
	}
	c.t.Logf("%d sources have made %d connections", count, reached.Load())
}

// accept calls handle on a new goroutine for each connection.
func (c *caller) accept(l net.Listener, handle func(net.Conn)) {
	for {
		socket, err := l.Accept()
		if err != nil {
			return
		}
		c.keep(socket)
		c.running.Go(func() { handle(socket) })
	}
}

// stallResponses begins a response to each connection, and never ends its headers. Every second
// one is far above the limit, in case that is not enforced.
func (c *caller) stallResponses(l net.Listener, status string, limit int, reached func()) {
	responses := []string{headerLines(limit / c.size.inputShare), headerLines(500_000)}
	var count atomic.Int64
	c.accept(l, func(socket net.Conn) {
		defer socket.Close()
		if _, err := socket.Read(make([]byte, 1)); err == nil {
			reached()
			fmt.Fprint(socket, status, "\r\n", responses[count.Add(1)%2])
			_, _ = io.Copy(io.Discard, socket) // until either side closes it
		}
	})
}

func serveWHEP(c *caller, l net.Listener, reached func()) {
	if c.stage == handshake {
		c.stallResponses(l, "HTTP/1.1 201 Created", 15_000, reached)
		return
	}
	c.serveHTTP(l, func(w http.ResponseWriter, r *http.Request) {
		if p := c.answer(w, r, "sendonly"); p != nil {
			c.feed(newRTPStream(c.ctx, p))
			reached()
		}
	})
}

// serveHTTP returns when l is closed and the handlers have returned.
func (c *caller) serveHTTP(l net.Listener, handle http.HandlerFunc) {
	s := &http.Server{Handler: handle, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	_ = s.Serve(l)                       // it always returns an error
	_ = s.Shutdown(context.Background()) // that of closing l again
}

const cameraSDP = "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\n" +
	"m=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=fmtp:96 packetization-mode=1\r\na=control:video\r\n" +
	"m=audio 0 RTP/AVP 97\r\na=rtpmap:97 opus/48000/2\r\na=control:audio\r\n"

// serveRTSP is a camera. That of package camera sends the same to all, and only what is valid.
func serveRTSP(c *caller, l net.Listener, reached func()) {
	if c.stage == handshake {
		c.stallResponses(l, "RTSP/1.0 200 OK", 30_000, reached)
		return
	}
	c.accept(l, func(socket net.Conn) {
		defer socket.Close()
		messages := conn.NewConn(bufio.NewReader(socket), socket)
		for playing := false; !playing; {
			request, err := messages.ReadRequest()
			if err != nil {
				return
			}
			response := &base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": request.Header["CSeq"], "Session": {"1"}}}
			switch request.Method {
			case base.Describe:
				response.Header["Content-Type"], response.Body = base.HeaderValue{"application/sdp"}, []byte(cameraSDP)
			case base.Setup:
				response.Header["Transport"] = request.Header["Transport"]
			default:
				playing = request.Method == base.Play
			}
			if messages.WriteResponse(response) != nil {
				return
			}
		}
		c.feed(&interleavedStream{bufio.NewWriterSize(socket, 32<<10), packetizer{audioType: 97, videoType: 96}})
		reached()
		_, _ = io.Copy(io.Discard, socket) // until either side closes it
	})
}

// interleavedStream sends RTP on an RTSP connection (RFC 2326 section 10.12).
type interleavedStream struct {
	out        *bufio.Writer
	packetizer packetizer
}

func (s *interleavedStream) write(f frame) error {
	for packet := range s.packetizer.packets(f) {
		b, err := packet.Marshal()
		if err != nil {
			return err
		}
		header := []byte{'$', 0}
		if packet.SSRC == audioSSRC {
			header[1] = 2
		}
		_, _ = s.out.Write(binary.BigEndian.AppendUint16(header, uint16(len(b)))) // Flush returns the error
		_, _ = s.out.Write(b)
	}
	return s.out.Flush()
}
