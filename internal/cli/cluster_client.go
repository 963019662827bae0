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

// nodeAPI is the control API of any node, which all of them answer alike.
type nodeAPI struct {
	URL       string `name:"url" default:"http://127.0.0.1:8080" placeholder:"URL" env:"-" help:"Where a node of the cluster serves HTTP."`
	TokenFile string `placeholder:"FILE" env:"-" help:"Token with the grant admin on all rooms."`
	JSON      bool   `name:"json" env:"-" help:"Print JSON for programs."`
}

const (
	askTime   = 15 * time.Second // a change may wait 3 s for a new leader, on each of two nodes
	maxAnswer = 16 << 20
)

func nodePath(node, action string) string {
	path := "/v1/nodes/" + url.PathEscape(node)
	if action != "" {
		path += "/" + action
	}
	return path
}

// ask sends one request and returns the body of the answer.
func (a *nodeAPI) ask(ctx context.Context, method, path string, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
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
		return nil, &statusError{statusNotRun, fmt.Errorf("ask a node (--url): %w", err)}
	}
	defer func() { _ = res.Body.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return nil, &statusError{statusNotRun, fmt.Errorf("read the answer of the node: %w", err)}
	}
	if res.StatusCode >= http.StatusMultipleChoices {
		return nil, refusal(res, text)
	}
	return text, nil
}

// refusal says what the node said.
func refusal(res *http.Response, text []byte) error {
	var problem struct{ Title, Detail string }
	if err := json.Unmarshal(text, &problem); err != nil || problem.Title == "" {
		return &statusError{statusNotRun, fmt.Errorf("%s answers %s: is it a node of sluice?", res.Request.URL.Redacted(), res.Status)}
	}
	status := statusFailed
	if res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusForbidden {
		status = statusNotRun
		problem.Detail += " (--token-file)"
	}
	return &statusError{status, errors.New(printable.String(strings.TrimSpace(problem.Title + " " + problem.Detail)))}
}

// done tells people what was done. Programs have the exit status.
func (a *nodeAPI) done(stdout io.Writer, format string, args ...any) error {
	if a.JSON {
		return nil
	}
	_, err := fmt.Fprintf(stdout, format+"\n", args...)
	return err
}
