package httpx

import (
	"context"
	"net"
	"net/http"
	"time"
)

type connKey struct{}

// WithConn is an [http.Server.ConnContext] hook that SetAckTimeout needs.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// SetAckTimeout makes the connection of a request fail if the peer does not acknowledge
// data within d, where TCP would retransmit for many minutes. It works only on Linux.
// Other requests on the connection get the same timeout.
func SetAckTimeout(r *http.Request, d time.Duration) {
	for c := r.Context().Value(connKey{}); ; {
		switch layer := c.(type) {
		case *net.TCPConn:
			setUserTimeout(layer, d)
			return
		case interface{ NetConn() net.Conn }:
			c = layer.NetConn()
		default:
			return
		}
	}
}
