package noderpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

const (
	// QueryTimeout is how long Query and Gather wait for a node.
	QueryTimeout = 1500 * time.Millisecond

	maxResponse = 64 << 20 // bytes
)

// HandleQuery registers the handler of a Query or Gather. Its result is sent as JSON.
func (c *RPC) HandleQuery(path string, handle func(context.Context, url.Values) (any, error)) {
	c.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		result, err := handle(r.Context(), r.URL.Query())
		if err == nil {
			err = httpx.WriteJSON(w, http.StatusOK, result)
		}
		if err != nil {
			writeResult(w, err)
		}
	})
}

// Query sends a query to one node and decodes the response into result.
func (c *RPC) Query(ctx context.Context, node, path string, query url.Values, result any) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node+path+"?"+query.Encode(), http.NoBody)
	if err != nil {
		return fmt.Errorf("noderpc: query %s: %w", node, err)
	}
	resp, err := c.node.Registry.Transport().RoundTrip(r)
	if err != nil {
		return fmt.Errorf("noderpc: query %s: %w", node, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("noderpc: %s returned %d for %s", node, resp.StatusCode, path)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(result); err != nil {
		return fmt.Errorf("noderpc: query %s: %w", node, err)
	}
	return nil
}

// Gather sends a query to all other nodes that are not dead, concurrently. It returns
// the responses by node ID, and the sorted IDs of the nodes that did not respond.
func Gather[T any](ctx context.Context, c *RPC, path string, query url.Values) (responses map[string]T, unreachable []string) {
	return GatherFrom[T](ctx, c, c.node.Registry.Members(), path, query)
}

// GatherFrom is Gather for some of the members.
func GatherFrom[T any](ctx context.Context, c *RPC, members []cluster.Member, path string, query url.Values) (responses map[string]T, unreachable []string) {
	responses = make(map[string]T)
	var mu sync.Mutex // guards responses and unreachable
	var wg sync.WaitGroup
	for _, m := range members {
		if m.Node == c.node.ID || m.State == cluster.Dead {
			continue
		}
		wg.Go(func() {
			var response T
			err := c.Query(ctx, m.Node, path, query, &response)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.log.Debug("node did not respond to a query", "node", m.Node, "err", err)
				unreachable = append(unreachable, m.Node)
				return
			}
			responses[m.Node] = response
		})
	}
	wg.Wait()
	slices.Sort(unreachable)
	return responses, unreachable
}

// Span is the part of a sorted list that one page needs from each node. The zero
// value is the whole list.
type Span struct {
	After string // exclusive lower bound of the keys
	Last  string // inclusive upper bound; "" for none
	Count int    // maximum number of items; 0 for all
}

// Query encodes s as query parameters.
func (s Span) Query() url.Values {
	return url.Values{"after": {s.After}, "last": {s.Last}, "count": {strconv.Itoa(s.Count)}}
}

// ParseSpan is the inverse of Span.Query.
func ParseSpan(q url.Values) Span {
	count, _ := strconv.Atoi(q.Get("count")) // 0 if absent
	return Span{After: q.Get("after"), Last: q.Get("last"), Count: count}
}
