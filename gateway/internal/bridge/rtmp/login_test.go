package rtmp

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// loginServer demands Adobe's login on each connection.
type loginServer struct {
	bridge.Dialer
	t           *testing.T
	challenge   string
	connections int
}

func (s *loginServer) DialContext(context.Context, string, string) (net.Conn, error) {
	s.connections++
	return serve(s.t, s.respond).conn, nil
}

func (s *loginServer) respond(socket net.Conn) {
	c := newConn(socket)
	_ = c.serverHandshake()
	for m, err := c.receive(); err == nil; m, err = c.receive() {
		switch cmd := must(m.command()); cmd.name {
		case "connect":
			result := commandMessage(0, "_result", cmd.transaction)
			if text := s.rejection(cmd.object.text("app")); text != "" {
				result = commandMessage(0, "_error", cmd.transaction, nil, object{{"code", "NetConnection.Connect.Rejected"}, {"description", text}})
			}
			_ = c.send(result)
		case "createStream":
			_ = c.send(commandMessage(0, "_result", cmd.transaction, nil, 1))
		case "publish":
			_ = c.send(statusMessage(1, "status", codeStart, ""))
		}
	}
}

func (s *loginServer) rejection(app string) string {
	query := must(url.Parse(strings.ReplaceAll(app, "+", "%2B"))).Query()
	switch {
	case query.Get("authmod") != "adobe":
		return "[ code=403 need auth; authmod=adobe ]"
	case !query.Has("response"):
		return "[ authmod=adobe ] : ?reason=needauth&salt=a+b=&" + s.challenge
	case query.Get("response") != digest(digest("studio"+"a+b="+"p@ss")+"c+d="+query.Get("challenge")):
		return "[ authmod=adobe ] : ?reason=authfailed&user=marker"
	}
	return ""
}

func TestLogin(t *testing.T) {
	for name, c := range map[string]struct {
		user, challenge, want string
		connections           int
	}{
		"challenge": {"studio:p%40ss@", "challenge=c+d=", "", 3},
		"opaque":    {"studio:p%40ss@", "challenge=other&opaque=c+d=", "", 3},
		"wrong":     {"studio:marker@", "challenge=c+d=", "is wrong", 3},
		"no user":   {"", "challenge=c+d=", "needs a user", 1},
	} {
		virtual(t, name, func(t *testing.T) {
			t.Helper()
			s := &loginServer{t: t, challenge: c.challenge}
			w, err := Push(t.Context(), s, remote("rtmp://"+c.user+"localhost/live", "key"), aacFormat, h264)
			if err == nil {
				w.Close()
			} else if !errors.Is(err, bridge.ErrUnauthorized) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "marker") {
				t.Errorf("got %v, want ErrUnauthorized with %q", err, c.want)
			}
			if (err == nil) != (c.want == "") || s.connections != c.connections {
				t.Errorf("got %v after %d connections, want %q after %d", err, s.connections, c.want, c.connections)
			}
		})
	}
}
