package rtc

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

const maxHeaders = 16 << 10 // bytes in a response

var errHTTP = errors.New("the server gave no valid HTTP response, or an unusable redirect")

// signaling is the http.RoundTripper of one session. Its requests are sequential.
type signaling struct {
	dialer    bridge.Dialer
	remote    bridge.Remote
	answerErr error // why the server's SDP was withheld from the client
	// renew returns the connection that answers a counter-offer. It is nil for WHIP.
	renew func() (*webrtc.PeerConnection, error)
}

// open sends the offer of pc and applies the answer, as whip.Client and whep.Client do.
func (s *signaling) open(ctx context.Context, pc *webrtc.PeerConnection) (*whipclient.ClientSession, error) {
	client := whipclient.Client{URL: s.remote.URL.String(), HTTP: &http.Client{Transport: s}, Trickle: true, NewPeerConnection: s.renew}
	opened, err := client.Open(ctx, pc)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), s.answerErr, redact(err))
	}
	return opened, nil
}

// RoundTrip sends the secret only to the origin of the configured URL. net/http would also
// send it to subdomains and other ports, and whipclient.Client to any Location.
func (s *signaling) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Referer") // the previous URL may contain a key
	if s.remote.Secret != "" && sharesSecret(s.remote.URL, r.URL) {
		r.Header.Set("Authorization", "Bearer "+s.remote.Secret)
	}
	transport := &http.Transport{
		DialContext: markErrors(s.dialer.DialContext), DialTLSContext: markErrors(s.dialer.DialTLSContext),
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeaders,
	}
	defer transport.CloseIdleConnections() // ends a dial that has outlasted the request
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusSwitchingProtocols { // the context would not limit reading its body
		return nil, errors.Join(errHTTP, response.Body.Close())
	}
	response.Header.Del("Link") // ICE servers
	switch {
	case r.Method != http.MethodPost:
	case response.StatusCode == http.StatusCreated:
		// Given an empty answer, the client deletes the session.
		s.answerErr = s.filterBody(r.Context(), response, filterAnswer) //nolint:contextcheck // it is the context of the request
	case response.StatusCode == http.StatusNotAcceptable && s.renew != nil:
		// Without a valid offer, the response is a refusal like any other.
		err := s.filterBody(r.Context(), response, filterOffer) //nolint:contextcheck // as above
		if !errors.Is(err, errAnswer) {
			s.answerErr = err
		}
	}
	return response, nil
}

// filterBody replaces the body of a response with the result of filter, which is empty after an error.
func (s *signaling) filterBody(
	ctx context.Context, response *http.Response, filter func(context.Context, bridge.Dialer, []byte) ([]byte, error),
) error {
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	_ = response.Body.Close()
	response.Body = http.NoBody
	if err != nil {
		return errHTTP
	}
	text, err = filter(ctx, s.dialer, text)
	response.Body = io.NopCloser(bytes.NewReader(text))
	return err
}

// sharesSecret reports whether u has the origin of configured, or is its upgrade to HTTPS.
func sharesSecret(configured, u *url.URL) bool {
	service := func(u *url.URL) string {
		return u.Scheme + ":" + cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	from, to := service(configured), service(u)
	return strings.EqualFold(configured.Hostname(), u.Hostname()) && (from == to || from == "http:80" && to == "https:443")
}

// dialError is an error of the Dialer, which sees no secret.
type dialError struct{ error }

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func markErrors(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, dialError{err}
		}
		return c, nil
	}
}

// redact replaces an error of whipclient.Client, which may quote the URL or the server.
func redact(err error) error {
	for _, known := range []error{ErrAudioCodec, ErrVideoCodec} {
		if errors.Is(err, known) {
			return known
		}
	}
	if e, ok := errors.AsType[dialError](err); ok {
		return e.error
	}
	if e, ok := errors.AsType[*whipclient.ResponseError](err); ok {
		if e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden {
			return fmt.Errorf("%w (status %d)", bridge.ErrUnauthorized, e.Status)
		}
		return fmt.Errorf("%w: %w", bridge.ErrRefused, &whipclient.ResponseError{Status: e.Status, RetryAfter: e.RetryAfter})
	}
	if errors.As(err, new(*url.Error)) {
		return errHTTP
	}
	return errAnswer
}
