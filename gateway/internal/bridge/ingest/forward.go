package ingest

import (
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

const (
	// Limits of what waits for a slow owner. Beyond them the session is given up and opened again.
	maxQueuedFrames = 1024
	maxQueuedBytes  = 2 * bridge.MaxFrameSize
	// messageSize is about the bytes of a frameMessage in the queue, without its data.
	messageSize = 104
	// endTimeout limits the wait for the last messages of a session.
	endTimeout = 500 * time.Millisecond
)

// forwarder is the sink for another node.
type forwarder struct {
	formats formats
	queue   chan frameMessage
	queued  atomic.Int64 // bytes
	account *memory.Account
	moves   chan url.Values
	abort   func()
	running sync.WaitGroup
	done    chan struct{}
	cause   diagnosis.Cause // set before done is closed
}

// forward opens a session on another node. ctx limits only the wait for its decision.
func forward(ctx context.Context, transport http.RoundTripper, owner *memory.Account, node string, h hello) (*forwarder, error) {
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	body, w := io.Pipe()
	f := &forwarder{
		formats: formats{}, queue: make(chan frameMessage, maxQueuedFrames), moves: make(chan url.Values, 1), done: make(chan struct{}),
		cause: diagnosis.CauseNodeLost, abort: func() { cancel(); _ = body.Close() },
	}
	f.account = owner.Part(memory.Queues)
	f.account.Set(maxQueuedFrames * messageSize)
	f.account.OnEnd(f.abort)
	defer context.AfterFunc(ctx, f.abort)()
	f.running.Go(func() { _ = w.CloseWithError(f.send(lifetime, gob.NewEncoder(w), h)) })
	accepted := make(chan struct{})
	var err error
	f.running.Go(func() {
		defer close(f.done)
		defer f.abort()
		err = f.call(lifetime, transport, node, body, accepted)
	})
	select {
	case <-accepted:
	case <-f.done:
		f.running.Wait()
		if err != nil {
			f.account.Close()
			return nil, err
		}
	}
	return f, nil
}

func (f *forwarder) send(ctx context.Context, e *gob.Encoder, h hello) error {
	err := e.Encode(h)
	for buffer := 0; err == nil; {
		select {
		case m := <-f.queue:
			err = e.Encode(m)
			size := m.size()
			f.queued.Add(-int64(size))
			f.account.Add(-int64(min(size, buffer))) // e keeps a buffer as large as its largest message
			buffer = max(buffer, size)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// call makes the request and follows the notices. It returns an error only if it has not closed accepted.
func (f *forwarder) call(ctx context.Context, transport http.RoundTripper, node string, body io.Reader, accepted chan<- struct{}) error {
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+forwardPath, body)
	if err != nil {
		return err
	}
	resp, err := transport.RoundTrip(post)
	if err != nil {
		return fmt.Errorf("%w: %w", noderpc.ErrUnreachable, err)
	}
	defer resp.Body.Close()
	var first notice
	notices := gob.NewDecoder(resp.Body)
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return problem.Newf("upgrade-pending", "The room's node runs a release that accepts only WHIP.")
	case resp.StatusCode != http.StatusOK, notices.Decode(&first) != nil:
		return fmt.Errorf("%w: %s has not taken the stream (status %d)", noderpc.ErrUnreachable, node, resp.StatusCode)
	case first.Problem != "":
		return &problem.Error{Type: first.Problem, Detail: first.Detail}
	}
	close(accepted)
	for n := (notice{}); notices.Decode(&n) == nil; n = (notice{}) {
		if n.End != "" {
			f.cause = n.End
			break
		}
		if query := (url.Values{}); len(f.moves) == 0 { // gob turns an empty map into nil
			maps.Copy(query, n.Query)
			f.moves <- query
		}
	}
	return nil
}

// write implements sink.
func (f *forwarder) write(_ context.Context, frame bridge.Frame) { f.enqueue(f.formats.pack(frame)) }

func (f *forwarder) enqueue(m frameMessage) {
	if len(f.queue) == cap(f.queue) || f.queued.Add(int64(m.size())) > maxQueuedBytes {
		f.abort()
		return
	}
	f.account.Add(int64(m.size()))
	f.queue <- m
}

// ended implements sink.
func (f *forwarder) ended() <-chan struct{} { return f.done }

// asked implements sink.
func (f *forwarder) asked() <-chan url.Values { return f.moves }

// close implements sink.
func (f *forwarder) close(c diagnosis.Cause) diagnosis.Cause {
	f.enqueue(frameMessage{End: c})
	if c == diagnosis.CauseNodeLost {
		f.abort()
	}
	defer time.AfterFunc(endTimeout, f.abort).Stop()
	f.running.Wait()
	f.account.Close()
	return f.cause
}
