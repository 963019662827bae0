package conformance

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"
)

// dialRaw opens a connection to the host of endpoint for raw HTTP/1.1.
func (t *T) dialRaw(endpoint string) (net.Conn, *url.URL) {
	u, err := url.Parse(endpoint)
	if err != nil {
		t.Fatalf("%s is not a URL: %v", endpoint, err)
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	at := net.JoinHostPort(u.Hostname(), port)
	var conn net.Conn
	if u.Scheme == "https" {
		d := tls.Dialer{Config: &tls.Config{
			InsecureSkipVerify: t.suite.target.Insecure, //nolint:gosec // opt-in through Target.Insecure
			NextProtos:         []string{"http/1.1"},
		}}
		conn, err = d.DialContext(t.ctx, "tcp", at)
	} else {
		conn, err = new(net.Dialer).DialContext(t.ctx, "tcp", at)
	}
	if err != nil {
		t.Fatalf("connect to %s: %v", at, err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // the server may have closed it
	return conn, u
}

// rawHead returns a request line and header fields, including the target's token.
func (t *T) rawHead(method string, u *url.URL, fields ...string) string {
	lines := []string{method + " " + u.RequestURI() + " HTTP/1.1", "Host: " + u.Host}
	if t.Token() != "" {
		lines = append(lines, "Authorization: Bearer "+t.Token())
	}
	return strings.Join(append(lines, fields...), "\r\n") + "\r\n\r\n"
}

// raw sends a raw request and reads until the server closes the connection or ten
// seconds have passed.
func (t *T) raw(endpoint string, text func(*url.URL) string) (head, body string) {
	conn, u := t.dialRaw(endpoint)
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatalf("set deadline: %v", err)
	}
	if _, err := io.WriteString(conn, text(u)); err != nil {
		t.Fatalf("send a request: %v", err)
	}
	all, err := io.ReadAll(io.LimitReader(conn, maxResponse))
	if err != nil && (!errors.Is(err, os.ErrDeadlineExceeded) || len(all) == 0) {
		t.Fatalf("expected a response, got %v after %d bytes", err, len(all))
	}
	head, body, _ = strings.Cut(string(all), "\r\n\r\n")
	return head, body
}
