package rtsp

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/rawio"
)

const (
	maxKeepAliveInterval = 30 * time.Second // half the default timeout of RFC 2326 section 12.37
	teardownTimeout      = 200 * time.Millisecond

	bufferSize = 32 << 10
	// Limits of one message, in bytes. gortsplib would keep 640 KiB of headers.
	maxResponse = 32 << 10
	maxMessage  = 96 << 10 // while media arrives, whose packets have up to 64 KiB
)

// client is a connection to a server. After the setup, any goroutine may call Close.
type client struct {
	conn     net.Conn
	input    errorReader
	buffer   *bufio.Reader
	messages *conn.Conn
	user     *url.Userinfo // may be nil
	udp      *datagrams    // nil if the media comes on conn

	// Constant after the setup.
	url               *base.URL // of the whole presentation
	session           string
	keepAliveMethod   base.Method
	keepAliveInterval time.Duration

	nextKeepAlive time.Time
	sequence      atomic.Int64
	authorizer    atomic.Pointer[authorizer]
	closed        atomic.Bool
}

// errorReader remembers its last error, to tell it from those of a parser, which quote the input.
type errorReader struct {
	io.Reader
	left int // bytes until the current message is too large
	err  error
}

func (r *errorReader) Read(b []byte) (n int, _ error) {
	if r.left <= 0 {
		r.err = malformed("an RTSP message is too large")
		return 0, r.err
	}
	n, r.err = r.Reader.Read(b[:min(len(b), r.left)])
	r.left -= n
	return n, r.err
}

// statusError is a response other than success.
type statusError struct {
	method   base.Method
	status   base.StatusCode
	location string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the server responded to %s with status %d (%s)", e.method, e.status, cmp.Or(base.StatusMessages[e.status], "unknown"))
}

func (e *statusError) Unwrap() error { return bridge.ErrRefused }

// ErrPassword means that the server has rejected a login. Cameras count those.
var ErrPassword = fmt.Errorf("%w: the user or password is wrong", bridge.ErrUnauthorized)

func connect(ctx context.Context, d bridge.Dialer, u *url.URL) (*client, error) {
	dial, port := d.DialContext, "554"
	switch {
	case u.Hostname() == "" || u.Scheme != "rtsp" && u.Scheme != "rtsps":
		return nil, malformed("not an RTSP URL")
	case u.Scheme == "rtsps":
		dial, port = d.DialTLSContext, "322"
	}
	nc, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return nil, err
	}
	c := &client{
		conn: nc, input: errorReader{Reader: rawio.Reader(nc)}, user: u.User, url: (*base.URL)(u).CloneWithoutCredentials(),
		keepAliveMethod: base.Options, keepAliveInterval: maxKeepAliveInterval,
	}
	c.buffer = bufio.NewReaderSize(&c.input, bufferSize)
	c.messages = conn.NewConn(c.buffer, nc)
	return c, nil
}

// do sends a request and returns its successful response. It answers one challenge.
func (c *client) do(method base.Method, u *base.URL, h base.Header) (*base.Response, error) {
	res, err := c.roundTrip(method, u, h)
	if err == nil && c.acceptChallenge(res) {
		res, err = c.roundTrip(method, u, h)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", method, err)
	case res.StatusCode == base.StatusUnauthorized:
		return nil, c.loginError()
	case res.StatusCode == base.StatusForbidden:
		return nil, fmt.Errorf("%w: the user lacks the right to this stream, or is locked out", bridge.ErrUnauthorized)
	case res.StatusCode != base.StatusOK:
		return nil, &statusError{method, res.StatusCode, header(res, "Location")}
	}
	return res, nil
}

// loginError explains the status 401.
func (c *client) loginError() error {
	switch {
	case c.authorizer.Load() != nil:
		return ErrPassword
	case c.user == nil:
		return fmt.Errorf("%w: it needs a user and a password", bridge.ErrUnauthorized)
	}
	return fmt.Errorf("%w: it offers no supported kind of login", bridge.ErrUnauthorized)
}

func (c *client) roundTrip(method base.Method, u *base.URL, h base.Header) (*base.Response, error) {
	_ = c.conn.SetDeadline(time.Now().Add(bridge.SilenceTimeout)) // if it fails, so does the write
	if err := c.send(method, u, h); err != nil {
		return nil, err
	}
	for {
		c.limitMessage(maxResponse)
		// Some cameras send their first keyframe ahead of the response.
		if b, err := c.buffer.Peek(1); err == nil && method == base.Play && b[0] == base.InterleavedFrameMagicByte {
			return &base.Response{StatusCode: base.StatusOK}, nil
		}
		message, err := c.receive()
		if res, ok := message.(*base.Response); ok || err != nil {
			return res, err
		}
	}
}

func (c *client) send(method base.Method, u *base.URL, h base.Header) error {
	h["CSeq"] = base.HeaderValue{strconv.FormatInt(c.sequence.Add(1), 10)}
	h["User-Agent"] = base.HeaderValue{"Sluice"}
	if c.session != "" {
		h["Session"] = base.HeaderValue{c.session}
	}
	if a := c.authorizer.Load(); a != nil {
		h["Authorization"] = base.HeaderValue{a.authorization(string(method), u.CloneWithoutCredentials().String())}
	}
	return c.messages.WriteRequest(&base.Request{Method: method, URL: u, Header: h})
}

// limitMessage makes reads fail once the next message exceeds size bytes.
func (c *client) limitMessage(size int) { c.input.left = size - c.buffer.Buffered() }

// receive returns the next message. It responds to a request, with which a server checks that
// its client is alive.
func (c *client) receive() (any, error) {
	message, err := c.read()
	if err != nil {
		return nil, cmp.Or(c.input.err, malformed("invalid RTSP message"))
	}
	if req, ok := message.(*base.Request); ok {
		err = c.messages.WriteResponse(&base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": req.Header["CSeq"]}})
	}
	return message, err
}

// read returns the next message, after any empty lines.
func (c *client) read() (any, error) {
	for {
		switch b, err := c.buffer.Peek(len(responsePrefix)); {
		case err != nil:
			return nil, err
		case string(b) == responsePrefix:
			return readResponse(c.buffer)
		case b[0] != '\r' && b[0] != '\n':
			return c.messages.Read()
		}
		_, _ = c.buffer.Discard(1) // it is buffered
	}
}

// receiveAny is receive for the time when media arrives.
func (c *client) receiveAny() (_ any, err error) {
	defer recoverAsError(&err)
	c.limitMessage(maxMessage)
	return c.receive()
}

// acceptChallenge reports whether res has a challenge, which later requests then answer.
func (c *client) acceptChallenge(res *base.Response) bool {
	if res.StatusCode != base.StatusUnauthorized || c.user == nil {
		return false
	}
	a := newAuthorizer(header(res, "WWW-Authenticate"), c.user)
	if a == nil {
		return false
	}
	c.authorizer.Store(a)
	return true
}

// setSession stores the session of a response to SETUP.
func (c *client) setSession(res *base.Response) {
	var s headers.Session
	_ = s.Unmarshal(base.HeaderValue{strings.TrimSpace(header(res, "Session"))}) // it sets the ID even if the rest is invalid
	c.session = cmp.Or(s.Session, c.session)
	if s.Timeout != nil && *s.Timeout > 0 {
		c.keepAliveInterval = min(time.Duration(*s.Timeout)*time.Second/2, maxKeepAliveInterval)
	}
	c.nextKeepAlive = time.Now().Add(c.keepAliveInterval)
}

// nextPacket returns the next RTP or RTCP packet, and keeps the session alive meanwhile.
func (c *client) nextPacket() (*base.InterleavedFrame, error) {
	receive := c.receiveAny
	if c.udp != nil {
		receive = c.udp.receive
	}
	for {
		if now := time.Now(); !now.Before(c.nextKeepAlive) {
			c.nextKeepAlive = now.Add(c.keepAliveInterval)
			if err := c.send(c.keepAliveMethod, c.url, base.Header{}); err != nil {
				return nil, err
			}
		}
		message, err := receive()
		if err != nil {
			return nil, err
		}
		switch m := message.(type) {
		case *base.InterleavedFrame:
			return m, nil
		case *base.Response:
			if c.acceptChallenge(m) { // the nonce has expired
				c.nextKeepAlive = time.Now().Add(c.keepAliveInterval / 4)
			}
		}
	}
}

// Close sends TEARDOWN, because a camera has few sessions and may keep one until its timeout.
func (c *client) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	if c.udp != nil {
		defer c.udp.close()
	}
	if c.session != "" {
		defer time.AfterFunc(teardownTimeout, func() { _ = c.conn.Close() }).Stop()
		_ = c.conn.SetDeadline(time.Time{}) // it has passed if the camera stalled
		_ = c.send(base.Teardown, c.url, base.Header{})
	}
	return c.conn.Close()
}
