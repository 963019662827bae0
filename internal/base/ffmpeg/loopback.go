package ffmpeg

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"sync"
	"time"
)

// loopback stands in for a pipe on Windows, where a child inherits only the standard
// streams. The child makes one HTTP request to a loopback port: GET to read, or POST to
// write. A random path keeps other local users out.
type loopback struct {
	server   http.Server
	listener net.Listener
	path     string
	served   chan struct{} // closed when the server has stopped

	once  sync.Once
	ready chan struct{} // closed when the child has connected, or no longer can
	conn  net.Conn      // nil if it has not
	body  io.Reader
}

func listenLoopback() (*loopback, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listen on loopback: %w", err)
	}
	l := &loopback{listener: listener, path: "/" + rand.Text(), served: make(chan struct{}), ready: make(chan struct{})}
	l.server = http.Server{Handler: l, ReadHeaderTimeout: probeTimeout, MaxHeaderBytes: 4 << 10}
	go func() {
		defer close(l.served)
		_ = l.server.Serve(listener)
	}()
	return l, nil
}

// substitute replaces the argument name by the URL and the options that it needs.
func (l *loopback) substitute(args []string, name string, input bool) []string {
	i := slices.Index(args, name)
	if i < 1 {
		return args
	}
	args[i] = "http://" + l.listener.Addr().String() + l.path
	if input {
		return slices.Insert(args, i-1, "-protocol_whitelist", "http,tcp") // before -i
	}
	return slices.Insert(args, i, "-tcp_nodelay", "1")
}

func (l *loopback) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.URL.Path), []byte(l.path)) != 1 {
		http.NotFound(w, r)
		return
	}
	l.once.Do(func() {
		defer close(l.ready)
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_ = conn.SetDeadline(time.Time{})
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n") // a failure shows in Write
		}
		l.conn, l.body = conn, httputil.NewChunkedReader(buffered.Reader)
	})
}

func (l *loopback) Read(b []byte) (int, error) {
	<-l.ready
	if l.conn == nil {
		return 0, io.EOF
	}
	n, err := l.body.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF // as a pipe reports a killed writer
	}
	return n, err
}

func (l *loopback) Write(b []byte) (int, error) {
	<-l.ready
	if l.conn == nil {
		return 0, io.ErrClosedPipe
	}
	return l.conn.Write(b)
}

func (l *loopback) stopListening() {
	l.once.Do(func() { close(l.ready) })
	_ = l.server.Close()
	<-l.served
}

func (l *loopback) Close() error {
	l.stopListening()
	if l.conn == nil {
		return nil
	}
	return l.conn.Close()
}
