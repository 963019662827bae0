package rtmp

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// Serve calls handle, on a goroutine of its own, for each client that asks to publish. It returns
// when l is closed and all calls have returned.
func Serve(ctx context.Context, l net.Listener, handle func(bridge.Encoder), log *slog.Logger) {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		c, err := l.Accept()
		if err != nil { // closed; package ports retries temporary errors
			return
		}
		clients.Go(func() {
			keep := context.AfterFunc(ctx, func() { _ = c.Close() })
			e, err := Handshake(c)
			keep()
			if err != nil {
				log.Debug("RTMP handshake failed", "err", err)
				return
			}
			handle(e)
		})
	}
}
