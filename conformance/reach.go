package conformance

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// checkReachable returns an error unless each endpoint responds, is a WHIP or WHEP
// endpoint and accepts the token. Otherwise every check would fail for the same reason.
func (t *Target) checkReachable(ctx context.Context, client *http.Client) error {
	own := t.defaultRoom()
	for _, e := range []struct {
		flag, url, offer string
		absent           Codes // statuses showing that the URL is not an endpoint
	}{
		{"--whip", own.WHIP, PublishOffer(), Is(http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented)},
		// Several servers return 404 to viewers when no publisher is live.
		{"--whep", own.WHEP, playOffer(), Is(http.StatusMethodNotAllowed, http.StatusNotImplemented)},
	} {
		if e.url == "" {
			continue
		}
		status, err := t.probeStatus(ctx, client, e.url, e.offer)
		switch {
		case err != nil:
			return fmt.Errorf("conformance: %s %s does not respond: %w", e.flag, e.url, err)
		case e.absent(status):
			return fmt.Errorf("conformance: %s %s is not an endpoint: it returns %d to an offer", e.flag, e.url, status)
		case !Is(http.StatusUnauthorized, http.StatusForbidden)(status), len(t.Only) > 0: // explicitly selected checks run anyway
		case t.Token == "":
			return fmt.Errorf("conformance: %s %s requires a token: it returns %d without one; set --token", e.flag, e.url, status)
		default:
			return fmt.Errorf("conformance: %s %s rejects the token with %d; use one that may publish and play there", e.flag, e.url, status)
		}
	}
	return nil
}

// probeStatus posts a plain offer, deletes any resulting session and returns the
// status.
func (t *Target) probeStatus(ctx context.Context, client *http.Client, endpoint, offer string) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	resp, err := send(ctx, client, Request{Method: http.MethodPost, URL: endpoint, Type: typeSDP, Body: offer}, t.Token)
	if err != nil {
		return 0, err
	}
	if at := resp.Location(); at != "" && resp.Status == http.StatusCreated {
		// Best effort; the checks report a failing DELETE.
		_, _ = send(ctx, client, Request{Method: http.MethodDelete, URL: at}, t.Token)
	}
	return resp.Status, nil
}
