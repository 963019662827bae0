package whip

import (
	"context"
	"net/http"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

// Client opens WHIP sessions at any WHIP endpoint.
type Client struct {
	URL   string       // endpoint URL
	Token string       // bearer token; may be empty
	HTTP  *http.Client // nil means http.DefaultClient
	// Trickle sends the offer without candidates and gathers them after the answer,
	// using the TURN servers that the response announces. Clients behind firewalls need
	// this. ClientSession.Trickle sends the candidates. Pion uses TCP only if its
	// SettingEngine lists that network type.
	Trickle bool
}

// ClientSession is the publisher's side of a session.
type ClientSession = whipclient.ClientSession

// Step is a state change that Stay reports.
type Step = whipclient.StayStep

// The kinds of Step.
const (
	Up     = whipclient.StayUp     // the first session is open, or a new one after a loss
	Moving = whipclient.StayMoving // the server asked the client to reconnect
	Moved  = whipclient.StayMoved  // the new session has taken over
	Lost   = whipclient.StayLost   // the session was lost, and another one is being opened
	Failed = whipclient.StayFailed // an attempt to open a session failed and will be retried
)

// ResponseError is an error response from the server.
type ResponseError = whipclient.ResponseError

// Publish opens a session that sends the tracks of pc. The caller must close pc, even
// after an error. Publish follows 307 and 308 redirects, and returns a *ResponseError
// if the server refuses.
func (c *Client) Publish(ctx context.Context, pc *webrtc.PeerConnection) (*ClientSession, error) {
	return c.sessionClient().Open(ctx, pc)
}

func (c *Client) sessionClient() *whipclient.Client {
	return &whipclient.Client{URL: c.URL, Token: c.Token, HTTP: c.HTTP, Trickle: c.Trickle}
}

// Stay publishes until ctx is done. It reconnects when the server asks it to and when a
// session is lost.
//
// connect creates the peer connection of each session, which Stay closes. It must add
// the same tracks each time; they send to both sessions during a move. notify, if not
// nil, is called for each Step. Stay returns nil when ctx is done, or a *ResponseError
// if the server refuses the publisher.
func (c *Client) Stay(ctx context.Context, connect func() (*webrtc.PeerConnection, error), notify func(Step)) error {
	return c.sessionClient().Stay(ctx, whipclient.Staying{Connect: connect, Told: notify})
}
