package rtmp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/rawio"
)

const (
	// serverChunkSize is large because ffmpeg adopts it, and writes each chunk separately.
	serverChunkSize = 60000
	serverWindow    = 2500000
	serverStream    = 1 // the ID that createStream returns
	maxAgentSize    = 256
)

var errPlay = errors.New("the client asked to play, but RTMP is only for publishing")

// Handshake serves a client up to its publish command, for at most 10 s and 64 KiB. It closes c
// if it fails.
func Handshake(c net.Conn) (bridge.Encoder, error) {
	e := &encoder{conn: newSetupConn(c), request: bridge.Request{Protocol: bridge.RTMP}}
	if remote, err := netip.ParseAddrPort(c.RemoteAddr().String()); err == nil {
		e.request.Remote = remote.Addr().Unmap()
	}
	if err := e.awaitPublish(); err != nil {
		_ = c.Close() // err is the cause
		return nil, fmt.Errorf("RTMP handshake: %w", err)
	}
	return e, nil
}

// encoder implements bridge.Encoder.
type encoder struct {
	conn      *conn
	request   bridge.Request
	connected bool
	app       string
	stream    uint32 // of the last command
}

func (e *encoder) awaitPublish() error {
	if err := e.conn.socket.SetDeadline(time.Now().Add(setupTimeout)); err != nil {
		return err
	}
	if err := e.conn.serverHandshake(); err != nil {
		return err
	}
	for {
		m, err := e.conn.receive()
		if err != nil {
			return err
		}
		cmd, err := m.command()
		if err != nil {
			return err
		}
		e.stream = m.stream
		switch cmd.name {
		case "connect":
			err = e.connect(cmd)
		case "releaseStream":
			err = e.conn.send(commandMessage(0, "_result", cmd.transaction, nil))
		case "FCPublish":
			err = e.conn.send(commandMessage(0, "onFCPublish", 0, nil, statusObject("status", codeStart, "")))
		case "createStream":
			err = e.conn.send(commandMessage(0, "_result", cmd.transaction, nil, serverStream))
		case "play":
			e.sendError("NetStream.Play.Failed", "This server takes RTMP only for publishing. Watch in a browser, or with WHEP, HLS or RTSP.")
			return errPlay
		case "publish":
			if !e.connected {
				return malformed("publish before connect")
			}
			name, _ := cmd.argument.(string)
			e.request.Room, e.request.Publication, e.request.Key = parsePath(e.app, name)
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (e *encoder) connect(cmd command) error {
	if e.connected {
		return malformed("a second connect command")
	}
	e.connected, e.app = true, cmd.object.text("app")
	agent := cmd.object.text("flashVer")
	e.request.Agent = strings.ToValidUTF8(agent[:min(len(agent), maxAgentSize)], "")
	const dynamicLimit = 2
	return e.conn.send(
		controlMessage(typeWindowSize, serverWindow),
		controlMessage(typePeerBandwidth, serverWindow, dynamicLimit),
		controlMessage(typeChunkSize, serverChunkSize),
		commandMessage(0, "_result", cmd.transaction,
			object{{"fmsVer", "FMS/3,0,1,123"}, {"capabilities", 31}},
			append(statusObject("status", "NetConnection.Connect.Success", "Connection succeeded."), property{"objectEncoding", 0})),
	)
}

func (e *encoder) Request() bridge.Request { return e.request }

// Pending lets pending.Of find the connection's entry.
func (e *encoder) Pending() *pending.Entry { return pending.Of(e.conn.socket) }

func (e *encoder) Accept() (bridge.Reader, error) {
	e.Pending().Admit()
	e.conn.endSetup()
	err := e.conn.send(eventMessage(eventStreamBegin, e.stream), statusMessage(e.stream, "status", codeStart, "Publishing."))
	if err != nil {
		_ = e.conn.socket.Close() // err is the cause
		return nil, fmt.Errorf("accept RTMP stream: %w", err)
	}
	return &reader{conn: e.conn, stream: e.stream, batch: rawio.Batcher(e.conn.socket)}, nil
}

// Refuse takes at most closeTimeout. It uses the two codes at which OBS stops and logs the text.
func (e *encoder) Refuse(status int, text string) {
	code := codeRejected
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		code = codeDenied
	}
	e.sendError(code, text)
	_ = e.conn.socket.Close() // nobody is left to tell
}

// sendError sends a status and waits for the client to close. Closing first with unread input
// would reset the connection, and the client might lose the text.
func (e *encoder) sendError(code, text string) {
	_ = e.conn.socket.SetDeadline(time.Now().Add(closeTimeout)) // send reports a closed socket
	if e.conn.send(statusMessage(e.stream, "error", code, text)) == nil {
		_, _ = io.Copy(io.Discard, e.conn)
	}
}
