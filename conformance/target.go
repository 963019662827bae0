package conformance

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// Target describes the server under test.
type Target struct {
	// WHIP and WHEP are the endpoint URLs of one room. Either may be empty. The suite
	// replaces "{room}" in them with generated room names. Without that placeholder it
	// probes whether it can vary the last path element. In both cases each check gets
	// its own room.
	WHIP, WHEP string
	Token      string   // optional bearer token for both endpoints
	Only       []string // check IDs or ID prefixes; empty selects all
	Strict     bool     // require Sluice's behaviour where the standard leaves a choice
	Insecure   bool     // skip TLS certificate verification
	Parallel   int      // number of concurrent checks; 0 means 8
	// Progress, if not nil, is called with every result. Calls are serialized.
	Progress func(Result)
}

// Check returns an error if the target is invalid.
func (t *Target) Check() error {
	if t.WHIP == "" && t.WHEP == "" {
		return errors.New("conformance: no endpoint: set --whip, --whep or both")
	}
	for name, text := range map[string]string{"--whip": t.WHIP, "--whep": t.WHEP} {
		if text == "" {
			continue
		}
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return fmt.Errorf("conformance: %s: %q is not an http or https URL", name, text)
		}
	}
	if t.WHIP != "" && t.WHEP != "" && strings.Contains(t.WHIP, "{room}") != strings.Contains(t.WHEP, "{room}") {
		return errors.New("conformance: {room} must appear in both --whip and --whep or in neither")
	}
	for _, o := range t.Only {
		if !knownID(o) {
			return fmt.Errorf("conformance: no check ID equals or begins with %q", o)
		}
	}
	return nil
}

func knownID(only string) bool {
	for _, id := range rowIDs() {
		if selected(id, []string{only}) {
			return true
		}
	}
	return false
}

// room returns the endpoints of a room derived from name.
func (t *Target) room(name string) Room {
	return Room{WHIP: roomURL(t.WHIP, name), WHEP: roomURL(t.WHEP, name)}
}

// defaultRoom returns the room that the target's URLs name.
func (t *Target) defaultRoom() Room {
	if strings.Contains(t.WHIP+t.WHEP, "{room}") {
		return t.room("conformance")
	}
	return Room{WHIP: t.WHIP, WHEP: t.WHEP}
}

// roomURL replaces "{room}" in endpoint with name, or else appends name to the last
// path element.
func roomURL(endpoint, name string) string {
	if endpoint == "" {
		return ""
	}
	if strings.Contains(endpoint, "{room}") {
		return strings.ReplaceAll(endpoint, "{room}", name)
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	u.Path = path.Join(path.Dir(u.Path), path.Base(u.Path)+"-"+name)
	return u.String()
}

// newClient returns an HTTP client that follows no redirects and stores no cookies.
func (t *Target) newClient() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			TLSClientConfig:     &tls.Config{InsecureSkipVerify: t.Insecure}, //nolint:gosec // opt-in through Target.Insecure
			ForceAttemptHTTP2:   true,
			MaxIdleConnsPerHost: 4,
			IdleConnTimeout:     30 * time.Second, // before most servers close, so that no request races with that
			DisableCompression:  true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// supportsRoomPerCheck reports whether each check can have its own room. It probes
// whether two rooms that do not exist yet both accept an offer.
func (t *Target) supportsRoomPerCheck(ctx context.Context, client *http.Client) bool {
	if strings.Contains(t.WHIP+t.WHEP, "{room}") {
		return true
	}
	if t.WHIP == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for range 2 {
		endpoint := t.room("probe" + randomText(4)).WHIP
		resp, err := t.probe(ctx, client, Request{Method: http.MethodPost, URL: endpoint, Type: typeSDP, Body: PublishOffer()})
		if err != nil || resp.Status != http.StatusCreated || resp.Location() == "" {
			return false
		}
		// Best effort; the checks report a failing DELETE.
		_, _ = send(ctx, client, Request{Method: http.MethodDelete, URL: resp.Location()}, t.Token)
	}
	return true
}

// probe posts an offer and follows one redirect. It drops the token on the redirect, as
// browsers do between origins.
func (t *Target) probe(ctx context.Context, client *http.Client, post Request) (*Response, error) {
	resp, err := send(ctx, client, post, t.Token)
	if err == nil && (resp.Status == http.StatusTemporaryRedirect || resp.Status == http.StatusPermanentRedirect) {
		post.URL, post.Anonymous = resp.Location(), true
		return send(ctx, client, post, "")
	}
	return resp, err
}

// allowsOnePublisher reports whether the room refuses a second publisher even before
// the first has connected. If so, the checks must run one at a time.
func (t *Target) allowsOnePublisher(ctx context.Context, client *http.Client) bool {
	if t.WHIP == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	post := Request{Method: http.MethodPost, URL: t.WHIP, Type: typeSDP}
	refused := false
	var created []string
	for range 2 {
		post.Body = PublishOffer()
		resp, err := t.probe(ctx, client, post)
		refused = err != nil || resp.Status != http.StatusCreated
		if err == nil && resp.Location() != "" {
			created = append(created, resp.Location())
		}
	}
	for _, at := range created {
		// Best effort; the checks report a failing DELETE.
		_, _ = send(ctx, client, Request{Method: http.MethodDelete, URL: at}, t.Token)
	}
	return refused
}
