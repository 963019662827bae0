package rtmp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/errno"
)

const clientChunkSize = 4096

// Transaction IDs of the client's commands.
const (
	callConnect = iota + 1
	callRelease
	callFCPublish
	callCreate
	callPublish
	callFCUnpublish
	callDelete
)

var errRefused = fmt.Errorf("%w, or ended the stream", bridge.ErrRefused)

// Push publishes H264 video and AAC, Opus or G.711 audio to an rtmp or rtmps URL. Either format
// may be nil. ctx bounds only the setup, which takes at most 10 s after the connection is open.
//
// If the server demands a login, Push connects again with the user and password of the URL.
func Push(ctx context.Context, d bridge.Dialer, to bridge.Remote, audio, video *bridge.Format) (bridge.Writer, error) {
	if err := cmp.Or(checkFormat(audio), checkFormat(video)); err != nil {
		return nil, err
	}
	c, err := connect(ctx, d, to, "")
	for range loginSteps {
		demand, ok := errors.AsType[*loginNeededError](err)
		if !ok || to.URL.User == nil {
			break
		}
		c, err = connect(ctx, d, to, demand.respond(to.URL.User))
	}
	if err != nil {
		return nil, err
	}
	c.muxer = newMuxer(audio, video)
	return c, nil
}

// connect opens one connection and publishes on it. login is appended to the application's name.
func connect(ctx context.Context, d bridge.Dialer, to bridge.Remote, login string) (*client, error) {
	dial, port := d.DialContext, "1935"
	if to.URL.Scheme == "rtmps" {
		dial, port = d.DialTLSContext, "443"
	}
	socket, err := dial(ctx, "tcp", net.JoinHostPort(to.URL.Hostname(), cmp.Or(to.URL.Port(), port)))
	if err != nil {
		return nil, fmt.Errorf("connect to the RTMP server: %w", err)
	}
	app, name := remotePath(to)
	app += login
	c := &client{conn: newConn(socket), name: name, results: make(chan command, callPublish), done: make(chan struct{})}
	go c.run()

	ctx, cancel := context.WithTimeoutCause(ctx, setupTimeout, os.ErrDeadlineExceeded)
	defer cancel()
	stop := context.AfterFunc(ctx, c.disconnect)
	err = c.publish(app, to.URL.Scheme+"://"+to.URL.Host+"/"+app)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		c.disconnect()
		return nil, fmt.Errorf("publish by RTMP: %w", err)
	}
	return c, nil
}

// client implements bridge.Writer.
type client struct {
	conn   *conn
	name   string // of the stream; a secret
	stream uint32
	muxer  *muxer
	closed atomic.Bool

	// results has a zero command for the handshake, and then the responses that publish awaits.
	results chan command
	done    chan struct{} // closed when run ends
	err     error         // why it ended
}

// publish sends the commands of OBS in their order. Servers need not respond to releaseStream
// and FCPublish.
func (c *client) publish(app, url string) error {
	if _, err := c.call(0); err != nil {
		return err
	}
	_, err := c.call(callConnect, controlMessage(typeChunkSize, clientChunkSize), commandMessage(0, "connect", callConnect, object{
		{"app", app}, {"type", "nonprivate"}, {"flashVer", "FMLE/3.0 (compatible; Sluice)"}, {"swfUrl", url}, {"tcUrl", url},
	}))
	if wasClosed(err) {
		return fmt.Errorf("%w: it closed the connection after the URL's path", bridge.ErrRefused)
	} else if err != nil {
		return err
	}
	created, err := c.call(callCreate,
		commandMessage(0, "releaseStream", callRelease, nil, c.name),
		commandMessage(0, "FCPublish", callFCPublish, nil, c.name),
		commandMessage(0, "createStream", callCreate, nil))
	if err != nil {
		return err
	}
	id, ok := created.argument.(float64)
	if !ok {
		return malformed("the server returned no stream ID")
	}
	c.stream = uint32(id)
	_, err = c.call(callPublish, commandMessage(c.stream, "publish", callPublish, nil, c.name, "live"))
	if wasClosed(err) {
		// Many servers have no other response to a wrong key.
		return fmt.Errorf("%w: it closed the connection after the stream key", bridge.ErrUnauthorized)
	}
	return err
}

func wasClosed(err error) bool { return errors.Is(err, io.EOF) || errno.Is(err, syscall.ECONNRESET) }

// call sends messages and waits for the result of a transaction.
func (c *client) call(transaction float64, messages ...message) (command, error) {
	if err := c.send(messages); err != nil {
		return command{}, err
	}
	for result := range c.results {
		if result.transaction == transaction {
			return result, nil
		}
	}
	return command{}, c.err
}

// run reads until the connection fails or the server reports an error, and then closes it.
func (c *client) run() {
	defer close(c.done)
	c.err = c.conn.clientHandshake()
	if c.err == nil {
		c.results <- command{}
	}
	for c.err == nil {
		c.err = c.receive()
	}
	close(c.results)
	_ = c.conn.socket.Close() // ends a pending write
}

func (c *client) receive() error {
	m, err := c.conn.receive()
	if err != nil {
		return err
	}
	cmd, err := m.command()
	if err != nil || cmd.name != "onStatus" && (cmd.transaction == callRelease || cmd.transaction == callFCPublish) {
		return err // servers that do not know these commands respond with errors
	}
	status, _ := cmd.argument.(object)
	switch code := status.text("code"); {
	case cmd.name == "onStatus" && code == codeStart:
		cmd.transaction = callPublish
	case cmd.name == "_error", cmd.name == "close", cmd.name == "onStatus" && status.text("level") == "error":
		return cmp.Or(loginError(status.text("description")), refusal(code), errRefused)
	case cmd.name != "_result":
		return refusal(code) // some servers refuse at the level "status"
	}
	select {
	case c.results <- cmd:
	default: // nobody waits for it
	}
	return nil
}

// refusal returns the error that a status code stands for, or nil. The error does not quote the
// server, which may repeat the key.
func refusal(code string) error {
	switch {
	case code == codeDenied, code == "NetConnection.Connect.Rejected", strings.HasSuffix(code, ".Unauthorized"):
		return bridge.ErrUnauthorized
	case code == "NetStream.Publish.BadName":
		return fmt.Errorf("%w: the stream key is wrong or in use", bridge.ErrUnauthorized)
	case code == codeRejected:
		return errRefused
	}
	return nil
}

// send prefers what the server has reported to the error of the write.
func (c *client) send(messages []message) error {
	err := c.conn.send(messages...)
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	select {
	case <-c.done:
		return c.err
	case <-time.After(closeTimeout):
		return err
	}
}

func (c *client) Write(f bridge.Frame) error {
	messages, err := c.muxer.encode(f)
	if err != nil {
		return err
	}
	for i := range messages {
		messages[i].stream = c.stream
	}
	if err := c.send(messages); err != nil {
		return fmt.Errorf("send by RTMP: %w", err)
	}
	return nil
}

// Close tells the server that the stream has ended, so that it does not wait for a reconnect.
func (c *client) Close() error {
	if !c.closed.Swap(true) {
		c.conn.sendLast(
			commandMessage(0, "FCUnpublish", callFCUnpublish, nil, c.name),
			commandMessage(0, "deleteStream", callDelete, nil, float64(c.stream)))
	}
	c.disconnect()
	return nil
}

func (c *client) disconnect() {
	_ = c.conn.socket.Close() // run may have closed it
	<-c.done
}
