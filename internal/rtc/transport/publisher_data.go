package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// runData reads the application data of the publisher's DTLS connection until ctx is done or
// the connection closes. The PeerConnection is not told of data channels, because its
// association could not be given the limits of serveAssociation.
func (p *Publisher) runData(ctx context.Context) {
	var conn net.Conn
	select {
	case conn = <-p.dtls:
	case <-ctx.Done():
		return
	}
	if p.channels != nil {
		p.channels.serveAssociation(ctx, conn, p.group.cfg.Log, p.peer.SessionID)
	}
	discardData(ctx, conn)
}

// discardData reads conn until ctx is done or it closes. Unread records would fill a buffer
// of 1 MB, and hide a close_notify behind them.
func discardData(ctx context.Context, conn net.Conn) {
	for ctx.Err() == nil {
		_ = conn.SetReadDeadline(time.Time{}) // never fails
		stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })
		_, err := conn.Read(nil) // consumes a record although it does not fit
		stop()
		if errors.Is(err, io.EOF) {
			return
		}
	}
}
