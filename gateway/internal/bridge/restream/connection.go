package restream

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	connectTimeout = 15 * time.Second
	// writerMemory estimates the bytes of the packets that a writer keeps for retransmission.
	writerMemory = 1 << 20
)

// connection writes a queue's frames to a destination.
type connection struct {
	audio, video *bridge.Format // as announced; one may be nil
	origin       time.Duration  // the destination's time 0
	queue        *sendQueue
	wantsKey     atomic.Bool // the server has requested a keyframe
}

// run connects and writes until that fails or ctx ends. It returns why, after closing the connection.
func (c *connection) run(ctx context.Context, d *destination) error {
	defer c.queue.close()
	writing := d.remote.Account.Part(memory.Queues)
	defer writing.Close()
	setup, cancel := context.WithTimeout(ctx, connectTimeout)
	w, err := d.push(setup, dial.Pinned(d.Dialer, d.remote.Fingerprint), d.remote, c.audio, c.video)
	cancel()
	if err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { c.watch(ctx, w) })
	for largest := 0; ; {
		f, ok := c.queue.pop(ctx)
		if !ok {
			return ctx.Err()
		}
		// A writer copies the frame to a buffer, which it reuses.
		largest = max(largest, len(f.Data))
		writing.SetRounded(writerMemory + largest + len(f.Data))
		f.PTS, f.DTS = f.PTS-c.origin, f.DTS-c.origin
		if err := w.Write(f); errors.Is(err, os.ErrDeadlineExceeded) {
			return errTooSlow
		} else if err != nil {
			return fmt.Errorf("sending: %w", err)
		}
	}
}

// watch records the server's keyframe requests until ctx ends. Then it closes w, which ends a pending Write.
func (c *connection) watch(ctx context.Context, w bridge.Writer) {
	var requests <-chan struct{}
	if w, ok := w.(interface{ KeyframeRequests() <-chan struct{} }); ok {
		requests = w.KeyframeRequests()
	}
	for {
		select {
		case <-requests:
			c.wantsKey.Store(true)
		case <-ctx.Done():
			_ = w.Close() // the stream has ended either way
			return
		}
	}
}
