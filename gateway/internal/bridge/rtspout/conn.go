package rtspout

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	// setupTimeout limits the time until a client is admitted, and again from its SDP to PLAY.
	setupTimeout = 10 * time.Second
	// maxInput limits the bytes from a client: in total until PLAY, and then per second.
	maxInput = 64 << 10

	challenge = `WWW-Authenticate: Basic realm="Sluice"` // Digest needs the key, which a node may not have
)

// conn is a client's connection.
type conn struct {
	net.Conn
	server  *Server
	remote  netip.Addr
	writing chanlock.Mutex // held during a write

	// Used only by serve.
	viewer      *viewer  // nil before DESCRIBE
	path        string   // of that request
	description response // to that request
	contentBase string
	playing     bool
}

func newConn(s *Server, nc net.Conn) *conn {
	remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
	return &conn{Conn: nc, server: s, remote: remote.Addr().Unmap()}
}

func (c *conn) serve(ctx context.Context) {
	ctx, cancel := pending.Of(c.Conn).Context(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	var sender sync.WaitGroup
	cause := c.answer(ctx, sync.OnceFunc(func() { sender.Go(func() { c.viewer.send(c.write) }) }))
	if c.viewer != nil {
		if len(c.viewer.streams) == 0 {
			cause = diagnosis.CauseNotLive
		}
		c.viewer.session.Close(cause)
	}
	_ = c.Close()
	sender.Wait()
}

// answer responds to requests until the connection ends. It calls play after the response to PLAY.
func (c *conn) answer(ctx context.Context, play func()) diagnosis.Cause {
	limit, refilled := &io.LimitedReader{R: c.Conn, N: maxInput}, time.Now()
	input := bufio.NewReader(limit)
	_ = c.SetReadDeadline(time.Now().Add(setupTimeout)) // if it fails, so does the read
	for {
		if c.playing && time.Since(refilled) >= time.Second {
			limit.N, refilled = maxInput, time.Now()
		}
		req, err := readRequest(input)
		switch {
		case errors.Is(err, errSyntax) || err != nil && limit.N == 0:
			_ = c.write(response{status: base.StatusBadRequest}.marshal(req.sequence))
			return diagnosis.CauseMalformed
		case errors.Is(err, os.ErrDeadlineExceeded):
			return diagnosis.CauseUnanswered
		case err != nil:
			return diagnosis.CausePeerClosed
		case req.method == "":
			continue
		}
		res := c.handle(ctx, req)
		if err := c.write(res.marshal(req.sequence)); err != nil || res.last {
			return causeOfWrite(err)
		}
		if c.playing {
			play()
		}
	}
}

func (c *conn) write(b []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	_ = c.SetWriteDeadline(time.Now().Add(bridge.SilenceTimeout)) // if it fails, so does the write
	_, err := c.Write(b)
	return err
}

func causeOfWrite(err error) diagnosis.Cause {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return diagnosis.CauseTCPStalled
	}
	return diagnosis.CausePeerClosed
}

func (c *conn) handle(ctx context.Context, req request) response {
	switch req.method {
	case "OPTIONS":
		return success("Public: OPTIONS, DESCRIBE, SETUP, PLAY, GET_PARAMETER, TEARDOWN")
	case "GET_PARAMETER", "SET_PARAMETER": // keepalives
		return success()
	case "DESCRIBE":
		if c.viewer == nil {
			c.path, c.description = req.url.Path, c.describe(ctx, req)
		}
		if c.path == req.url.Path {
			return c.description
		}
	case "SETUP":
		if res := c.describeImplicitly(ctx, req); res.status != base.StatusOK {
			return res
		}
		if c.viewer != nil && !c.playing {
			return c.setup(req)
		}
	case "PLAY":
		if c.viewer != nil && slices.ContainsFunc(c.viewer.streams, func(s *stream) bool { return s.channels != nil }) {
			return c.play()
		}
	case "TEARDOWN":
		return response{status: base.StatusOK, last: true}
	default:
		return response{status: base.StatusNotImplemented}
	}
	return response{status: base.StatusMethodNotValidInThisState}
}

// describeImplicitly admits a client that begins with the SETUP of a track. ExoPlayer does that
// on a new connection after UDP was refused.
func (c *conn) describeImplicitly(ctx context.Context, req request) response {
	path, _, isTrack := strings.Cut(req.url.Path, "/"+controlPrefix)
	if c.viewer != nil || !isTrack {
		return success()
	}
	req.url = new(*req.url)
	req.url.Path = path
	c.path, c.description = path, c.describe(ctx, req)
	return c.description
}

func (c *conn) play() response {
	res := success(c.sessionHeader(), "Range: npt=0.000-")
	if !c.playing {
		c.playing = true
		_ = c.SetReadDeadline(time.Time{}) // TCP notices a dead client
		c.viewer.start()
		res.headers = append(res.headers, "RTP-Info: "+rtpInfo(c.contentBase, c.viewer.streams))
	}
	return res
}

// sessionHeader names the session. It is not checked in requests, because a session cannot
// leave its connection.
func (c *conn) sessionHeader() string {
	return "Session: " + session.PublicID(c.viewer.session.ID()) + ";timeout=60"
}

func (c *conn) describe(ctx context.Context, req request) response {
	path := strings.Trim(req.url.Path, "/")
	r := bridge.Request{Protocol: bridge.RTSP, Key: req.key(), Remote: c.remote, Agent: req.agent}
	r.Room, r.Publication, _ = strings.Cut(path, "/")
	r.Publication = bridge.WithPublicationParam(r.Publication, req.url.RawQuery)
	v, err := c.server.admit(ctx, r, c.Conn)
	if err != nil {
		return c.refusal(r, err)
	}
	c.viewer = v
	pending.Of(c.Conn).Admit()
	if err := v.awaitTracks(); err != nil {
		return c.refusal(r, err)
	}
	_ = c.SetReadDeadline(time.Now().Add(setupTimeout))
	c.contentBase = (&url.URL{Scheme: req.url.Scheme, Host: req.url.Host, Path: "/" + path + "/"}).String()
	res := success("Content-Type: application/sdp", "Content-Base: "+c.contentBase)
	res.body = describe(path, v.streams)
	return res
}

func (c *conn) refusal(r bridge.Request, err error) response {
	t, _ := c.server.Stages.ProblemOf(err)
	if t.Status == http.StatusUnauthorized && r.Key == "" { // clients send their key only after this
		return response{status: base.StatusUnauthorized, headers: []string{challenge}}
	}
	status, text := c.server.Stages.Refuse(bridge.RTSP, session.RoleViewer, r.Room, r.Remote, err)
	res := response{status: base.StatusCode(status), reason: text, last: true}
	switch {
	case status == http.StatusUnauthorized:
		res.headers = []string{challenge}
	case t.Name == "not-live":
		res.status, res.reason = base.StatusNotFound, t.Title // its advice names a header of HTTP
	}
	return res
}

func (c *conn) setup(req request) response {
	streams := c.viewer.streams
	i := slices.IndexFunc(streams, func(s *stream) bool { return strings.HasSuffix(req.url.String(), "/"+s.control()) })
	if i < 0 {
		return response{status: base.StatusNotFound}
	}
	channels := parseTransport(req.transport, 2*i)
	if channels == nil { // clients then try TCP
		return response{status: base.StatusUnsupportedTransport}
	}
	streams[i].channels = channels
	return success(c.sessionHeader(), fmt.Sprintf("Transport: RTP/AVP/TCP;unicast;interleaved=%d-%d;ssrc=%08X", channels[0], channels[1], streams[i].ssrc))
}

// parseTransport returns the channels of RTP and RTCP in the first offer of TCP, or nil. They
// begin at fallback if the client leaves the choice to the server.
func parseTransport(header string, fallback int) *[2]int {
	for offer := range strings.SplitSeq(header, ",") {
		var t headers.Transport
		switch err := t.Unmarshal(base.HeaderValue{strings.TrimSpace(offer)}); {
		case err != nil || t.Protocol != headers.TransportProtocolTCP || t.Profile != headers.TransportProfileAVP:
		case t.InterleavedIDs == nil:
			return &[2]int{fallback, fallback + 1}
		case max(t.InterleavedIDs[0], t.InterleavedIDs[1]) <= 0xff:
			return t.InterleavedIDs
		}
	}
	return nil
}
