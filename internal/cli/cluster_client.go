package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/bounded"
	"github.com/sluicemedia/sluice/internal/printable"
)

// apiClient calls the control API. Any node of the cluster can serve its requests.
type apiClient struct {
	URL       string `name:"url" default:"http://127.0.0.1:8080" placeholder:"URL" env:"-" help:"Base URL of any node in the cluster."`
	TokenFile string `placeholder:"FILE" env:"-" help:"File with a token that has the admin grant on all rooms."`
	JSON      bool   `name:"json" env:"-" help:"Print machine-readable JSON."`
}

const (
	requestTimeout  = 15 * time.Second // a change may wait 3 s for a new leader, on each of two nodes
	maxResponseSize = 16 << 20
)

func nodePath(node, action string) string {
	path := "/v1/nodes/" + url.PathEscape(node)
	if action != "" {
		path += "/" + action
	}
	return path
}

// call sends a request with an optional JSON body and returns the response body.
func (a *apiClient) call(ctx context.Context, method, path string, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(a.URL, "/")+path, content)
	if err != nil {
		return nil, &statusError{statusNotRun, fmt.Errorf("--url: %w", err)}
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if a.TokenFile != "" {
		token, err := bounded.ReadToken(a.TokenFile)
		if err != nil {
			return nil, &statusError{statusNotRun, fmt.Errorf("--token-file: %w", err)}
		}
		r.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, &statusError{statusNotRun, fmt.Errorf("contact the node (--url): %w", err)}
	}
	defer func() { _ = res.Body.Close() }() // read-only
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponseSize))
	if err != nil {
		return nil, &statusError{statusNotRun, fmt.Errorf("read the node's response: %w", err)}
	}
	if res.StatusCode >= http.StatusMultipleChoices {
		return nil, responseError(res, text)
	}
	return text, nil
}

// responseError converts an error response to a statusError with the problem's title
// and detail.
func responseError(res *http.Response, text []byte) error {
	var problem struct{ Title, Detail string }
	if err := json.Unmarshal(text, &problem); err != nil || problem.Title == "" {
		return &statusError{statusNotRun, fmt.Errorf("%s returned %s: is it a sluice node?", res.Request.URL.Redacted(), res.Status)}
	}
	status := statusFailed
	if res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden {
		status = statusNotRun
		problem.Detail += " (--token-file)"
	}
	return &statusError{status, errors.New(printable.String(strings.TrimSpace(problem.Title + " " + problem.Detail)))}
}

// printStatus prints a message, unless --json is set: scripts use the exit status.
func (a *apiClient) printStatus(stdout io.Writer, format string, args ...any) error {
	if a.JSON {
		return nil
	}
	_, err := fmt.Fprintf(stdout, format+"\n", args...)
	return err
}
