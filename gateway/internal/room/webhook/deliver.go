package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/webhooksig"
)

const (
	maxResponse   = 64 << 10 // bytes read of a response
	maxRetryAfter = time.Hour
	maxFailure    = 200 // bytes of a failure's text
)

// Failure classes, by which failed attempts are counted.
const (
	classUnreachable = "unreachable"
	classTLS         = "tls"
	classTimeout     = "timeout"
	classGarbage     = "garbage"
	classRedirect    = "3xx"
	classRefused     = "4xx"
	classBusy        = "busy" // 408, 425, 429, 503
	classGone        = "410"
	classServer      = "5xx"
	classDisk        = "disk" // the outbox could not be read
)

// newClient returns a client that contacts only the configured URLs: it uses no proxy
// from the environment and follows no redirects.
func newClient(cfg *Config) *http.Client {
	return &http.Client{
		Timeout: cfg.Timeout,
		Transport: &http.Transport{
			DialContext:            cfg.Env.Dialer(&net.Dialer{Timeout: cfg.Timeout}),
			TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
			ForceAttemptHTTP2:      true,
			MaxIdleConnsPerHost:    cfg.Workers,
			MaxConnsPerHost:        2 * cfg.Workers, // two endpoints may share a host
			IdleConnTimeout:        30 * time.Second,
			MaxResponseHeaderBytes: maxResponse,
			DisableCompression:     true, // the response body is not used
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// deliver sends one event.
func (o *Outbox) deliver(ctx context.Context, e *endpoint, j job) outcome {
	r, err := o.store.get(e.id, j.key)
	switch {
	case err != nil:
		return outcome{kind: unavailable, class: classDisk, failure: sanitize(err.Error())}
	case r == nil:
		return outcome{kind: missing}
	}
	var body bytes.Buffer
	json.HTMLEscape(&body, r.Body) // as json.Marshal would; the record has the shorter form
	return o.post(ctx, e, o.store.messageID(j.key.seq, r), body.Bytes())
}

// post sends one request. It is signed with the current time, because receivers reject
// timestamps older than a few minutes.
func (o *Outbox) post(ctx context.Context, e *endpoint, id string, body []byte) outcome {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return outcome{kind: unavailable, class: classUnreachable, failure: failureOf(err)}
	}
	now := time.Now()
	signature, err := webhooksig.Sign(o.secretsOf(e), id, now, body)
	if err != nil {
		return outcome{kind: unavailable, class: classUnreachable, failure: failureOf(err)}
	}
	// Assign the map directly to keep the lower-case names of the specification.
	req.Header["webhook-id"] = []string{id}
	req.Header["webhook-timestamp"] = []string{strconv.FormatInt(now.Unix(), 10)}
	req.Header["webhook-signature"] = []string{signature}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "sluice-webhook/1")
	resp, err := o.client.Do(req)
	if err != nil {
		return outcome{kind: unavailable, class: classOf(err), failure: failureOf(err)}
	}
	// Drain the body, up to a limit, so that the connection can be reused.
	_, _ = io.CopyN(io.Discard, resp.Body, maxResponse) // only the status matters
	_ = resp.Body.Close()
	return o.classifyResponse(resp, now)
}

// classifyResponse maps the status of a response to an outcome.
func (o *Outbox) classifyResponse(resp *http.Response, now time.Time) outcome {
	out := outcome{kind: rejected, failure: "the receiver answered " + strconv.Itoa(resp.StatusCode), wait: retry.After(resp.Header, now, maxRetryAfter)}
	switch status := resp.StatusCode; {
	case status >= 200 && status < 300:
		return outcome{kind: delivered}
	case status == http.StatusGone:
		// Only the operator can remove an endpoint. Until then it is retried rarely.
		out.kind, out.class, out.wait = unavailable, classGone, max(out.wait, o.cfg.GoneWait)
	case status == http.StatusRequestTimeout, status == http.StatusTooEarly, status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		out.kind, out.class = unavailable, classBusy
	case status == http.StatusBadGateway, status == http.StatusGatewayTimeout:
		out.kind, out.class = unavailable, classServer
	case status >= 500:
		out.class = classServer
	case status >= 400:
		out.class = classRefused
	default: // redirects are not followed, and a 1xx status is never final
		out.class = classRedirect
	}
	return out
}

// classOf returns the failure class of a request that got no response.
func classOf(err error) string {
	var record tls.RecordHeaderError
	var certificate *tls.CertificateVerificationError
	var alert tls.AlertError
	var op *net.OpError
	var dns *net.DNSError
	var netErr net.Error
	switch {
	case errors.As(err, &record), errors.As(err, &certificate), errors.As(err, &alert):
		return classTLS
	case errors.As(err, &netErr) && netErr.Timeout(), errors.Is(err, context.DeadlineExceeded):
		return classTimeout
	case errors.As(err, &dns), errors.As(err, &op), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return classUnreachable
	default:
		return classGarbage
	}
}

// failureOf returns the text of err without the URL that net/http prepends.
func failureOf(err error) string {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	return sanitize(err.Error())
}

// sanitize escapes and truncates untrusted text for storage and display.
func sanitize(text string) string {
	text = strconv.QuoteToGraphic(text)
	text = text[1 : len(text)-1]
	if len(text) > maxFailure {
		text = strings.ToValidUTF8(text[:maxFailure], "")
	}
	return text
}
