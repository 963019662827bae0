package noderpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

// HandleStream registers the handler of a Stream. Its error reaches the caller only if it
// has not sent a response yet.
func HandleStream[Request, Response any](c *RPC, path string, handle func(ctx context.Context, request Request, send func(Response) error) error) {
	c.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		control, encoder, started := http.NewResponseController(w), json.NewEncoder(httpx.Stream(w)), false
		err := handle(r.Context(), request, func(response Response) error {
			started = true
			// An HTTP/2 stream is reset at its write deadline, even while it is idle.
			return errors.Join(encoder.Encode(response), control.Flush(), control.SetWriteDeadline(time.Time{}))
		})
		if !started {
			writeResult(w, err)
		}
	})
}

// Stream sends a request to a node and passes each of its responses to receive, until the
// node's handler returns or ctx is done. The error may be ErrNotOwner.
func Stream[Response any](ctx context.Context, c *RPC, node, path string, request any, receive func(Response)) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("noderpc: call %s: %w", node, err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+path, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("noderpc: call %s: %w", node, err)
	}
	resp, err := c.node.Registry.Transport().RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%w: call %s: %w", ErrUnreachable, node, err)
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusMisdirectedRequest:
		return ErrNotOwner
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("%w: %s returned %d for %s", ErrUnreachable, node, resp.StatusCode, path)
	}
	for decoder := json.NewDecoder(resp.Body); ; {
		var response Response
		switch err := decoder.Decode(&response); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%w: read from %s: %w", ErrUnreachable, node, err)
		}
		receive(response)
	}
}
