package whipclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/linkheader"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/gathering"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	maxResponse  = 64 << 10 // bytes read from a response body
	maxRedirects = 10
	// maxRetryAfter keeps a mistaken header from stopping a client for good.
	maxRetryAfter = 10 * time.Minute
)

var errRedirect = errors.New("session: too many redirects, or a redirect that changes the method")

// Client opens sessions at any WHIP or WHEP endpoint.
type Client struct {
	URL   string       // of the endpoint
	Token string       // bearer token; optional
	HTTP  *http.Client // nil means http.DefaultClient
	// Trickle sends the offer without candidates and gathers them after the answer,
	// using the TURN servers that came with it. The caller may then send them with
	// ClientSession.Trickle; servers with public addresses do not need them.
	Trickle bool
	// NewPeerConnection, if not nil, lets a WHEP client answer a counter-offer. It returns a
	// connection like the one that made the offer, which pion cannot roll back. The session
	// then uses the new one. The caller must close both.
	NewPeerConnection func() (*webrtc.PeerConnection, error)
}

// ResponseError is an error response from the server.
type ResponseError struct {
	Status     int
	Problem    string        // last element of the problem type (RFC 9457); "" if absent
	Detail     string        // the server's explanation
	RetryAfter time.Duration // 0 if absent; at most 10 minutes
}

func (e *ResponseError) Error() string {
	text := fmt.Sprintf("server answered %d %s", e.Status, http.StatusText(e.Status))
	if e.Problem != "" {
		text += " (" + e.Problem + ")"
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// Open sends an offer for pc and applies the answer. It follows 307 and 308 redirects.
// The caller keeps ownership of pc, even on error. Error responses are returned as
// *ResponseError.
//
// If pc has no ICE servers, Open sets those from the response. They take effect at once
// with Trickle or a relay-only policy, and otherwise at the next ICE restart.
func (c *Client) Open(ctx context.Context, pc *webrtc.PeerConnection) (*ClientSession, error) {
	description, err := pc.CreateOffer(nil)
	if err != nil {
		return nil, fmt.Errorf("session: create offer: %w", err)
	}
	offer, force := description.SDP, c.Trickle || needsServers(pc)
	if !force {
		if offer, err = gather(ctx, pc, description); err != nil {
			return nil, err
		}
	}
	r, err := c.do(ctx, http.MethodPost, c.URL, "application/sdp", []byte(withMuxOnly(offer)), nil)
	if err != nil {
		return nil, err
	}
	if counterOffer := r.counterOffer(); counterOffer != nil && c.NewPeerConnection != nil {
		return c.answerCounterOffer(ctx, r, counterOffer)
	}
	if r.status != http.StatusCreated {
		return nil, r.asError()
	}
	s, err := c.newSession(r)
	if err != nil {
		return nil, err
	}
	s.pc = pc
	useServers(pc, r.header)
	if force {
		err = pc.SetLocalDescription(description)
	}
	if err == nil {
		err = pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(r.body)})
	}
	if err != nil {
		// Delete the session, which is now unusable.
		return nil, errors.Join(fmt.Errorf("session: apply the answer: %w", err), s.Close(ctx))
	}
	return s, nil
}

// withMuxOnly adds the attribute that WHIP and WHEP require and pion omits (RFC 9725 section 4.4.1).
func withMuxOnly(description string) string {
	return strings.ReplaceAll(description, "a=rtcp-mux\r\n", "a=rtcp-mux\r\na=rtcp-mux-only\r\n")
}

// newSession returns the session that the response to an offer describes, without its PeerConnection.
func (c *Client) newSession(r *response) (*ClientSession, error) {
	s := &ClientSession{client: c, etag: r.header.Get("ETag")}
	if location := r.header.Get("Location"); location != "" {
		at, err := r.from.Parse(location)
		if err != nil {
			return nil, fmt.Errorf("session: read Location: %w", err)
		}
		s.location = at
	}
	if events := linkTo(r.header, RelViewerEvents, RelPublisherEvents); events != "" {
		s.events, _ = r.from.Parse(events) // an invalid URL is treated as absent
	}
	return s, nil
}

// gather sets the local description and returns it once all candidates are gathered.
func gather(ctx context.Context, pc *webrtc.PeerConnection, local webrtc.SessionDescription) (string, error) {
	if err := pc.SetLocalDescription(local); err != nil {
		return "", fmt.Errorf("session: create %s: %w", local.Type, err)
	}
	if err := gathering.Wait(ctx, pc); err != nil {
		return "", fmt.Errorf("session: gather candidates: %w", err)
	}
	return pc.LocalDescription().SDP, nil
}

// needsServers reports whether pc may use only relays but has no ICE servers.
func needsServers(pc *webrtc.PeerConnection) bool {
	c := pc.GetConfiguration()
	return c.ICETransportPolicy == webrtc.ICETransportPolicyRelay && len(c.ICEServers) == 0
}

// useServers configures pc with the STUN and TURN servers in the Link headers (RFC 9725
// section 4.6), unless it already has some. It skips servers that pc rejects.
func useServers(pc *webrtc.PeerConnection, h http.Header) {
	config := pc.GetConfiguration()
	if len(config.ICEServers) > 0 {
		return
	}
	var good []webrtc.ICEServer
	for _, l := range linkheader.Find(h, relICEServer) {
		config.ICEServers = append(slices.Clip(good), webrtc.ICEServer{
			URLs: []string{l.Target}, Username: l.Params["username"], Credential: l.Params["credential"],
		})
		if pc.SetConfiguration(config) == nil {
			good = config.ICEServers
		}
	}
}

func (c *Client) http() *http.Client {
	if c.HTTP != nil {
		return c.HTTP
	}
	return http.DefaultClient
}

// response is an HTTP response whose body has been read.
type response struct {
	status int
	header http.Header
	from   *url.URL // the URL that responded, after redirects
	body   []byte
}

// do sends one request and reads the response.
func (c *Client) do(ctx context.Context, method, url, mediaType string, body []byte, header http.Header) (*response, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("session: %w", err)
	}
	maps.Copy(request.Header, header)
	if mediaType != "" {
		request.Header.Set("Content-Type", mediaType)
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	client := *c.http()
	if client.CheckRedirect == nil {
		client.CheckRedirect = func(next *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects || next.Method != before[0].Method {
				return errRedirect
			}
			return nil
		}
	}
	resp, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("session: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, fmt.Errorf("session: read the response: %w", err)
	}
	return &response{resp.StatusCode, resp.Header, resp.Request.URL, text}, nil
}

// asError converts an error response to a *ResponseError.
func (r *response) asError() error {
	e := &ResponseError{Status: r.status, RetryAfter: retry.After(r.header, time.Now(), maxRetryAfter)}
	kind, _, err := mime.ParseMediaType(r.header.Get("Content-Type"))
	if err != nil {
		return e
	}
	switch kind {
	case "application/problem+json":
		var problem struct{ Type, Title, Detail string }
		if json.Unmarshal(r.body, &problem) == nil {
			e.Problem = problem.Type[strings.LastIndex(problem.Type, "/")+1:]
			e.Detail = problem.Detail
			if e.Detail == "" {
				e.Detail = problem.Title
			}
		}
	case "text/plain":
		e.Detail = strings.TrimSpace(string(r.body[:min(len(r.body), 200)]))
	}
	return e
}

// ClientSession is the client's side of a WHIP or WHEP session.
type ClientSession struct {
	client   *Client
	pc       *webrtc.PeerConnection
	location *url.URL // nil if the server sent none
	events   *url.URL // event stream URL; nil if the server sent none

	mu   chanlock.Mutex // guards etag; held for a whole restart
	etag string
}

var errNoLocation = errors.New("session: the server gave no session URL")

// Location returns the session URL, or "" if the server sent none.
func (s *ClientSession) Location() string {
	if s.location == nil {
		return ""
	}
	return s.location.String()
}

// ETag returns the entity tag of the current ICE session, as the server sent it.
func (s *ClientSession) ETag() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.etag
}

// Trickle sends candidates (RFC 9725 section 4.3.2). Without candidates, it sends
// end-of-candidates.
func (s *ClientSession) Trickle(ctx context.Context, candidates ...webrtc.ICECandidateInit) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var lines []string
	for _, c := range candidates {
		lines = append(lines, strings.TrimPrefix(c.Candidate, "candidate:"))
	}
	r, err := s.patch(ctx, lines, len(candidates) == 0, s.etag)
	if err != nil {
		return err
	}
	if r.status/100 != 2 {
		return r.asError()
	}
	return nil
}

// Restart performs an ICE restart (RFC 9725 section 4.3.3), for example after a network
// change.
func (s *ClientSession) Restart(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The restart carries no candidates, so do not wait for gathering, which an
	// unreachable TURN server would delay.
	offer, err := s.pc.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
	if err == nil {
		err = s.pc.SetLocalDescription(offer)
	}
	if err != nil {
		return fmt.Errorf("session: create offer: %w", err)
	}
	r, err := s.patch(ctx, nil, false, "*")
	if err != nil {
		return err
	}
	if r.status != http.StatusOK {
		return r.asError()
	}
	f, err := negotiate.ParseFragment(r.body)
	if err != nil {
		return err
	}
	var answer sdp.SessionDescription
	if err := answer.UnmarshalString(s.pc.CurrentRemoteDescription().SDP); err != nil {
		return fmt.Errorf("session: read the answer: %w", err)
	}
	negotiate.SetCredentials(&answer, negotiate.Credentials{UFrag: f.UFrag, Pwd: f.Pwd})
	for _, media := range answer.MediaDescriptions {
		media.Attributes = withoutCandidates(media.Attributes)
		for _, c := range f.Candidates {
			media.WithValueAttribute("candidate", c)
		}
	}
	text, err := answer.Marshal()
	if err != nil {
		return fmt.Errorf("session: write the answer: %w", err)
	}
	err = s.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(text)})
	if err != nil {
		return fmt.Errorf("session: apply the answer: %w", err)
	}
	s.etag = r.header.Get("ETag")
	return nil
}

func withoutCandidates(attributes []sdp.Attribute) (kept []sdp.Attribute) {
	for _, a := range attributes {
		if a.Key != "candidate" && a.Key != "end-of-candidates" {
			kept = append(kept, a)
		}
	}
	return kept
}

// patch sends an SDP fragment with the current ICE credentials of pc.
func (s *ClientSession) patch(ctx context.Context, candidates []string, end bool, match string) (*response, error) {
	if s.location == nil {
		return nil, errNoLocation
	}
	var local sdp.SessionDescription
	if err := local.UnmarshalString(s.pc.LocalDescription().SDP); err != nil {
		return nil, fmt.Errorf("session: read own offer: %w", err)
	}
	media := local.MediaDescriptions[0]
	attribute := func(key string) string {
		if v, ok := media.Attribute(key); ok {
			return v
		}
		v, _ := local.Attribute(key)
		return v
	}
	var b strings.Builder
	fmt.Fprintf(&b, "a=ice-ufrag:%s\r\na=ice-pwd:%s\r\n", attribute("ice-ufrag"), attribute("ice-pwd"))
	fmt.Fprintf(&b, "m=%s 9 UDP/TLS/RTP/SAVPF 0\r\na=mid:%s\r\n", media.MediaName.Media, attribute("mid"))
	for _, c := range candidates {
		fmt.Fprintf(&b, "a=candidate:%s\r\n", c)
	}
	if end {
		b.WriteString("a=end-of-candidates\r\n")
	}
	header := http.Header{}
	if match != "" {
		header.Set("If-Match", match)
	}
	return s.client.do(ctx, http.MethodPatch, s.Location(), "application/trickle-ice-sdpfrag", []byte(b.String()), header)
}

// Close ends the session with a DELETE request. A 404 response is not an error. The
// caller must close the PeerConnection.
func (s *ClientSession) Close(ctx context.Context) error {
	if s.location == nil {
		return nil
	}
	r, err := s.client.do(ctx, http.MethodDelete, s.Location(), "", nil, nil)
	if err != nil {
		return err
	}
	if r.status/100 != 2 && r.status != http.StatusNotFound {
		return r.asError()
	}
	return nil
}
