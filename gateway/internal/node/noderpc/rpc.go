// Package noderpc carries requests between nodes: small JSON calls and queries
// under /node/, and client requests that another node must serve.
//
// Both use HTTP/2 on the cluster port, which only cluster members can reach. Old
// and new nodes share a cluster during an upgrade, so paths, headers and JSON keys
// must not change.
package noderpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/recording"
)

const (
	// CallTimeout is the usual timeout of a call that does not wait for media.
	CallTimeout = 3 * time.Second

	maxRequest = 8 << 20 // bytes; the largest request is a room's event log
)

var (
	// ErrUnreachable means that another node is needed but did not respond, or failed
	// the call. A retry may succeed.
	ErrUnreachable = errors.New("noderpc: the node is unreachable")
	// ErrNotOwner means that the node does not own the room.
	ErrNotOwner = errors.New("noderpc: the node does not own the room")
)

// statusErrors lists the errors of a handler that the caller can match with errors.Is.
var statusErrors = []struct {
	status int
	err    error
}{
	{http.StatusMisdirectedRequest, ErrNotOwner},
	{http.StatusGone, recording.ErrNotFound},
	{http.StatusConflict, recording.ErrRunning},
}

// RPC calls other nodes and dispatches their calls. Each component registers its
// own handlers when it is created.
type RPC struct {
	node *node.Node
	log  *slog.Logger
	mux  *http.ServeMux
}

// New returns an RPC without handlers.
func New(n *node.Node, log *slog.Logger) *RPC {
	return &RPC{node: n, log: log, mux: http.NewServeMux()}
}

// Call sends request, as JSON, to a handler that the node registered with Handle.
func (c *RPC) Call(ctx context.Context, node, path string, request any) error {
	body, err := jsonbody.Marshal(request)
	if err != nil {
		return fmt.Errorf("noderpc: call %s: %w", node, err)
	}
	return c.Post(ctx, node, path, "application/json", bytes.NewReader(body))
}

// CallWithin is Call with a timeout.
func (c *RPC) CallWithin(ctx context.Context, timeout time.Duration, node, path string, request any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.Call(ctx, node, path, request)
}

// Post sends a body to a handler of the node and returns that handler's error.
func (c *RPC) Post(ctx context.Context, node, path, mediaType string, body io.Reader) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+path, body)
	if err != nil {
		return fmt.Errorf("noderpc: call %s: %w", node, err)
	}
	r.Header.Set("Content-Type", mediaType)
	resp, err := c.node.Registry.Transport().RoundTrip(r)
	if err != nil {
		return fmt.Errorf("noderpc: call %s: %w", node, err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // only for the error message
	for _, e := range statusErrors {
		if resp.StatusCode == e.status {
			return e.err
		}
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("noderpc: %s returned %d for %s: %s", node, resp.StatusCode, path, bytes.TrimSpace(text))
	}
	return nil
}

// Handle registers the handler of a Call.
func Handle[T any](c *RPC, path string, handle func(context.Context, T) error) {
	c.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var request T
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		writeResult(w, handle(r.Context(), request))
	})
}

// HandlePost registers the handler of a Post. The handler must not write a response.
func (c *RPC) HandlePost(path string, handle func(http.ResponseWriter, *http.Request) error) {
	c.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) { writeResult(w, handle(w, r)) })
}

func writeResult(w http.ResponseWriter, err error) {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	for _, e := range statusErrors {
		if errors.Is(err, e.err) {
			http.Error(w, err.Error(), e.status)
			return
		}
	}
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}

// Handler returns the handler of the cluster port. It dispatches calls and queries,
// and passes proxied client requests to public, whose URLs begin with baseURL.
func (c *RPC) Handler(public http.Handler, baseURL string) http.Handler {
	proxied := acceptProxied(public, baseURL)
	mux := http.NewServeMux()
	mux.Handle("/node/", c.mux)
	mux.Handle(publicPath+"/", proxied)
	mux.Handle(tunnelPath+"/", acceptTunnel(proxied))
	return mux
}
