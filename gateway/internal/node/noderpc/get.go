package noderpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// HandleGet registers the handler of a Get. The handler either writes a response or
// returns an error.
func (c *RPC) HandleGet(path string, handle func(http.ResponseWriter, *http.Request) error) {
	c.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		if err := handle(w, r); err != nil {
			writeResult(w, err)
		}
	})
}

// Get returns the response of a handler that the node registered with HandleGet. Unlike
// Query it has no timeout of its own and does not read the body, which the caller closes.
// Its error is ErrNotOwner or wraps ErrUnreachable.
func (c *RPC) Get(ctx context.Context, node, path string, query url.Values) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node+path+"?"+query.Encode(), http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	resp, err := c.node.Registry.Transport().RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusMisdirectedRequest {
		return nil, ErrNotOwner
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // only for the error message
	return nil, fmt.Errorf("%w: %s returned %d for %s: %s", ErrUnreachable, node, resp.StatusCode, path, bytes.TrimSpace(text))
}

// HandleStream registers a handler that writes its own response. pattern is that of
// http.ServeMux.
func (c *RPC) HandleStream(pattern string, handle http.HandlerFunc) {
	c.mux.HandleFunc(pattern, handle)
}
