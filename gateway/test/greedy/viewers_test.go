//go:build e2e && linux && !race

package greedy_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"
)

var viewerCredentials = []credential{anonymous, guest, tenant}

func whepWay(name, network string) way {
	view := viewPublications(func(ctx context.Context, c *caller, as client, path string) error {
		return c.viewByWHEP(ctx, as, path, network)
	})
	w := way{name: name, setting: "media", network: network, carriesMedia: true, credentials: viewerCredentials}
	if network == "udp" {
		w.drivers = map[stage]driver{handshake: sendOffers("/whep/"), admitted: view, live: view}
	} else {
		w.drivers = map[stage]driver{admitted: view, live: view, notReading: view}
	}
	return w
}

func rtspWay() way {
	view := viewPublications(func(ctx context.Context, c *caller, as client, path string) error {
		return c.viewByRTSP(ctx, as, path)
	})
	return way{
		name: "RTSP", setting: "rtsp", network: "tcp", carriesMedia: true, credentials: viewerCredentials, anonymousHandshake: true,
		drivers: map[stage]driver{handshake: sendUnfinished(unfinishedRTSP, false), admitted: view, live: view, notReading: view},
	}
}

// viewPublications returns a driver whose sessions view what the rooms' owner publishes by RTMP.
func viewPublications(view func(ctx context.Context, c *caller, as client, path string) error) driver {
	return func(c *caller) {
		publications, viewers := min(c.size.sessions, len(c.rooms)+15), max(c.size.sessions, 16)
		if c.stage == admitted {
			publications, viewers = 1, viewers*4
		}
		c.open(publications, func(ctx context.Context, i int) error {
			s, err := dialRTMP(ctx, c.owner, "rtmp", c.path(i))
			if err != nil {
				return err
			}
			c.keep(s)
			c.feed(s)
			if c.stage == admitted { // an RTSP player is admitted only to a stream that has begun
				return s.write(c.video.frame(0, 0, 0, 0))
			}
			return nil
		})
		c.open(viewers, func(ctx context.Context, i int) error { return view(ctx, c, c.client(i), c.path(i%publications)) })
	}
}

func (c *caller) viewByWHEP(ctx context.Context, as client, path, network string) error {
	p := newPeer()
	err := p.dial(ctx, as, "/whep/"+path, network)
	p.notReading.Store(c.stage == notReading)
	c.keep(p)
	return err
}

// viewByRTSP plays over TCP. In the stage admitted, it stops after the description.
func (c *caller) viewByRTSP(ctx context.Context, as client, path string) error {
	address := c.node.addresses["rtsp"]
	socket, err := as.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	c.keep(socket)
	defer context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Now()) })() // it fails if the socket is closed
	headers := "CSeq: 1\r\n"
	if as.token != "" {
		headers += "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+as.token)) + "\r\n"
	}
	responses := conn.NewConn(bufio.NewReader(socket), socket)
	for _, request := range []struct{ method, suffix, header string }{
		{"DESCRIBE", "", ""},
		{"SETUP", "/track=video", "Transport: RTP/AVP/TCP;interleaved=0-1\r\n"},
		{"PLAY", "/", ""},
	} {
		fmt.Fprintf(socket, "%s rtsp://%s/%s%s RTSP/1.0\r\n%s%s\r\n", request.method, address, path, request.suffix, headers, request.header)
		response, err := responses.ReadResponse()
		if err != nil {
			return err
		}
		if response.StatusCode != base.StatusOK {
			return fmt.Errorf("%s: got %d %s", request.method, response.StatusCode, response.StatusMessage)
		}
		if c.stage == admitted {
			return nil
		}
	}
	c.drain(socket)
	return nil
}

// drain discards what arrives on a connection, unless the caller does not read.
func (c *caller) drain(socket net.Conn) {
	if c.stage != notReading {
		c.running.Go(func() { _, _ = io.Copy(io.Discard, socket) }) // until either side closes it
	}
}
