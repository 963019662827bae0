package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// client sends WHIP and WHEP requests over connections that all viewers share.
type client struct {
	http  *http.Client
	token string
}

func newClient(c *Config) *client {
	return &client{token: c.Token, http: &http.Client{
		Timeout: c.JoinTimeout,
		Transport: &http.Transport{
			MaxIdleConnsPerHost: c.Parallel,
			IdleConnTimeout:     30 * time.Second,                            // before a node closes, so that no offer races with that
			TLSClientConfig:     &tls.Config{InsecureSkipVerify: c.Insecure}, //nolint:gosec // G402: opt-in, for servers with a self-signed certificate
		},
	}}
}

// refusedError reports a 503 response to an offer.
type refusedError struct {
	retryAfter string // empty if the header was absent
}

func (e *refusedError) Error() string {
	if e.retryAfter == "" {
		return "refused: 503 without Retry-After"
	}
	return "refused: 503"
}

// maxResponseSize limits how much of a response body is read.
const maxResponseSize = 256 << 10

// post sends an offer and returns the answer and the session URL. After ctx is done it
// waits up to leaveTimeout for the response, because a session cannot be deleted
// without its URL.
func (c *client) post(ctx context.Context, endpoint, offer string) (sdp, session string, err error) {
	if err := ctx.Err(); err != nil {
		return "", "", fmt.Errorf("POST: %w", err)
	}
	opCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(leaveTimeout, cancel) })()
	req, err := http.NewRequestWithContext(opCtx, http.MethodPost, endpoint, strings.NewReader(offer))
	if err != nil {
		return "", "", err
	}
	req.Header.Set("Content-Type", "application/sdp")
	c.authorize(req)
	resp, err := c.http.Do(req)
	if err != nil {
		return "", "", fmt.Errorf("POST: %w", stripAddresses(err))
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	switch {
	case err != nil:
		return "", "", fmt.Errorf("POST: read the answer: %w", stripAddresses(err))
	case resp.StatusCode == http.StatusServiceUnavailable:
		return "", "", &refusedError{resp.Header.Get("Retry-After")}
	case resp.StatusCode != http.StatusCreated:
		return "", "", fmt.Errorf("POST: %s %s", resp.Status, excerpt(body))
	}
	// A relative Location refers to the request URL after redirects.
	location, err := resp.Location()
	if err != nil {
		return "", "", errors.New("POST: 201 without a Location")
	}
	return string(body), location.String(), nil
}

// leave deletes a session. A session that no longer exists is not an error.
func (c *client) leave(ctx context.Context, session string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodDelete, session, nil)
	if err != nil {
		return err
	}
	c.authorize(req)
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("DELETE: %w", stripAddresses(err))
	}
	defer resp.Body.Close()
	// Drain the body so that the connection can be reused.
	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, maxResponseSize)); err != nil {
		return fmt.Errorf("DELETE: %w", stripAddresses(err))
	}
	switch resp.StatusCode {
	case http.StatusOK, http.StatusNoContent, http.StatusNotFound, http.StatusGone:
		return nil
	}
	return fmt.Errorf("DELETE: %s", resp.Status)
}

func (c *client) authorize(r *http.Request) {
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
}

// stripAddresses removes URLs and addresses, which differ between viewers, from err so
// that equal failures can be counted together.
func stripAddresses(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%s: %w", op.Op, op.Err)
	}
	return err
}

// excerpt returns the start of body as a single line.
func excerpt(body []byte) string {
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(body), "?")), " ")
	if len(text) > 160 {
		text = strings.ToValidUTF8(text[:160], "") + "…"
	}
	return text
}
