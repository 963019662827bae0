package auth

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/sluicemedia/sluice/internal/base/webhooksig"
)

// errOutage marks a service that is down, as opposed to one that sends an invalid
// response.
var errOutage = errors.New("service unavailable")

// send makes one request and returns the service's decision. The error is set if there
// is no valid response.
func (w *Webhook) send(ctx context.Context, token string) (result, error) {
	req, err := w.newRequest(ctx, "token.verify", map[string]string{"token": token}, time.Now())
	if err != nil {
		return result{}, withoutURL(err)
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return result{}, fmt.Errorf("%w: %w", errOutage, withoutURL(err))
	}
	defer resp.Body.Close()
	switch code := resp.StatusCode; {
	case code == http.StatusOK:
		body, err := readBody(resp, webhookMaxResponse)
		switch {
		case errors.Is(err, errTooLarge):
			return result{}, err
		case err != nil:
			return result{}, fmt.Errorf("%w: %w", errOutage, err)
		}
		return parseResponse(body, token)
	case code == http.StatusUnauthorized, code == http.StatusForbidden, code == http.StatusNotFound:
		return result{err: ErrInvalid}, nil
	case code >= 500, code == http.StatusTooManyRequests:
		return result{}, fmt.Errorf("%w: unexpected status %d", errOutage, code)
	default:
		return result{}, fmt.Errorf("unexpected status %d", code)
	}
}

// newRequest builds a request, signed as https://www.standardwebhooks.com specifies.
func (w *Webhook) newRequest(ctx context.Context, kind string, data any, now time.Time) (*http.Request, error) {
	body, err := json.Marshal(struct {
		Type      string `json:"type"`
		Timestamp string `json:"timestamp"`
		Data      any    `json:"data"`
	}{kind, now.UTC().Format("2006-01-02T15:04:05.000Z07:00"), data})
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	id, timestamp := "msg_"+rand.Text(), strconv.FormatInt(now.Unix(), 10)
	signature, err := webhooksig.Sign(w.secrets(), id, now, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "sluice")
	req.Header.Set("Webhook-Id", id)
	req.Header.Set("Webhook-Timestamp", timestamp)
	req.Header.Set("Webhook-Signature", signature)
	return req, nil
}

// parseResponse parses the claims in a 200 response. If they have no identity, it
// derives one from the token.
func parseResponse(body []byte, token string) (result, error) {
	var a struct {
		ID       string           `json:"id"`
		Identity string           `json:"identity"`
		Name     string           `json:"name"`
		Rooms    jwt.ClaimStrings `json:"rooms"`
		Can      jwt.ClaimStrings `json:"can"`
		Issued   time.Time        `json:"issued"`
		Expires  time.Time        `json:"expires"`
	}
	if err := json.Unmarshal(body, &a); err != nil {
		return result{}, errors.New("the response is not valid JSON of the expected form")
	}
	wire := wireClaims{Name: truncateName(a.Name), Rooms: a.Rooms, Can: a.Can}
	c := wire.claims()
	c.ID, c.Identity, c.Issued, c.Expires = a.ID, a.Identity, a.Issued.UTC(), a.Expires.UTC()
	if c.Identity == "" {
		c.Identity = identity(token)
	}
	if err := c.check(); err != nil {
		return result{}, err
	}
	if !c.Expires.IsZero() && !time.Now().Before(c.Expires) {
		return result{err: ErrExpired}, nil
	}
	return result{grants: c.grants(tokenID(token))}, nil
}
