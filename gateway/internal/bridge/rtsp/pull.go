// Package rtsp pulls a stream from a camera or another RTSP 1.0 server (RFC 2326), over TCP or,
// if the server refuses that, over UDP.
//
// It uses gortsplib's messages but not its Client, which sends the password to any host
// after a redirect, and parses on goroutines where a panic cannot be recovered.
package rtsp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const maxRedirects = 5

// Pull plays the first audio and video track of an rtsp or rtsps URL. The user is in the URL,
// and from.Secret replaces the URL's password. ctx bounds only the setup.
//
// Video begins with a keyframe, and keyframes contain their parameter sets. RTP has no
// decoding times, so DTS equals PTS, also for B-frames.
func Pull(ctx context.Context, d bridge.Dialer, from bridge.Remote) (bridge.Reader, error) {
	return pull(ctx, d, from, false)
}

// PullUDP is like Pull, but tries UDP first. It is for a server that accepts TCP and then sends nothing.
func PullUDP(ctx context.Context, d bridge.Dialer, from bridge.Remote) (bridge.Reader, error) {
	return pull(ctx, d, from, true)
}

func pull(ctx context.Context, d bridge.Dialer, from bridge.Remote, prefersUDP bool) (bridge.Reader, error) {
	u := new(*from.URL)
	if from.Secret != "" {
		u.User = url.UserPassword(u.User.Username(), from.Secret)
	}
	for range maxRedirects + 1 {
		allowsUDP := u.Scheme == "rtsp" // UDP is not encrypted
		r, err := open(ctx, d, u, prefersUDP && allowsUDP)
		if errors.Is(err, errTransport) && allowsUDP {
			r, err = open(ctx, d, u, !prefersUDP)
		}
		if err == nil {
			return r, nil
		}
		moved, ok := errors.AsType[*statusError](err)
		if !ok || moved.status/100 != 3 || moved.location == "" {
			return nil, err
		}
		if u, err = redirect(u, moved.location); err != nil {
			return nil, err
		}
	}
	return nil, malformed("too many redirects")
}

// open plays a URL on a new connection.
func open(ctx context.Context, d bridge.Dialer, u *url.URL, overUDP bool) (*reader, error) {
	c, err := connect(ctx, d, u)
	if err != nil {
		return nil, err
	}
	if overUDP {
		c.udp = newDatagrams(d, c.conn)
	}
	stop := context.AfterFunc(ctx, func() { _ = c.conn.Close() })
	tracks, err := play(ctx, c)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	if overUDP {
		c.udp.start(c.receiveAny)
	}
	return newReader(c, tracks), nil
}

// redirect returns the URL of a Location header. It keeps the credentials only for the same
// origin: the forwarded ports of one host often lead to different devices.
func redirect(from *url.URL, location string) (*url.URL, error) {
	to, err := from.Parse(location)
	switch {
	case err != nil:
		return nil, malformed("invalid redirect")
	case from.Scheme == "rtsps" && to.Scheme != "rtsps":
		return nil, fmt.Errorf("%w: redirect to a URL without TLS", bridge.ErrTLS)
	case to.User == nil && sharesPassword(from, to):
		to.User = from.User
	}
	return to, nil
}

// sharesPassword reports whether to has the origin of from, or is its upgrade to TLS on the default ports.
func sharesPassword(from, to *url.URL) bool {
	service := func(u *url.URL) string {
		return u.Scheme + ":" + cmp.Or(u.Port(), map[string]string{"rtsp": "554", "rtsps": "322"}[u.Scheme])
	}
	before, after := service(from), service(to)
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (before == after || before == "rtsp:554" && after == "rtsps:322")
}

// play sends the requests from OPTIONS to PLAY.
func play(ctx context.Context, c *client) (tracks []*track, err error) {
	defer recoverAsError(&err)
	res, err := c.do(base.Options, c.url, base.Header{})
	if _, refused := errors.AsType[*statusError](err); err != nil && !refused { // not every server has OPTIONS
		return nil, err
	}
	if err == nil && strings.Contains(header(res, "Public"), string(base.GetParameter)) {
		c.keepAliveMethod = base.GetParameter
	}
	if res, err = c.do(base.Describe, c.url, base.Header{"Accept": {"application/sdp"}}); err != nil {
		return nil, err
	}
	tracks, c.url, err = parseDescription(c.url, res)
	if err != nil {
		return nil, err
	}
	for i, t := range tracks {
		t.channel = 2 * i
		err := setUp(ctx, c, t)
		switch _, refused := errors.AsType[*statusError](err); {
		case refused && i > 0: // the video plays without its audio
			t.ended = true
		case err != nil:
			return nil, err
		}
	}
	_, err = c.do(base.Play, c.url, base.Header{"Range": {"npt=0-"}})
	if refusal, ok := errors.AsType[*statusError](err); ok && refusal.status == base.StatusUnsupportedTransport {
		err = transportError(err)
	}
	return tracks, err
}

func malformed(what string) error { return fmt.Errorf("%w: %s", bridge.ErrMalformed, what) }

// recoverAsError turns a panic in a library's parser into an error. It must be deferred.
func recoverAsError(err *error) {
	if recover() != nil {
		*err = malformed("a parser failed")
	}
}
