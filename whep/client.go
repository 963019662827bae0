package whep

import (
	"context"
	"net/http"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

// Client opens WHEP sessions at any WHEP endpoint.
type Client struct {
	URL   string       // endpoint URL
	Token string       // bearer token; may be empty
	HTTP  *http.Client // nil means http.DefaultClient
	// Trickle sends the offer without candidates and gathers them after the answer,
	// using the TURN servers that the response announces. Clients behind firewalls need
	// this. ClientSession.Trickle sends the candidates. Pion uses TCP only if its
	// SettingEngine lists that network type.
	Trickle bool
	// NewPeerConnection, if not nil, lets Play answer a counter-offer, which is otherwise a
	// refusal. It returns a connection like the one that made the offer, which pion cannot roll
	// back. The session then uses the new one, and the caller must close both. Stay does not need it.
	NewPeerConnection func() (*webrtc.PeerConnection, error)
}

// ClientSession is the viewer's side of a session.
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

// Play opens a session that receives the media for which pc has transceivers. The
// caller must close pc, even after an error. Play follows 307 and 308 redirects, and
// returns a *ResponseError if the server refuses.
func (c *Client) Play(ctx context.Context, pc *webrtc.PeerConnection) (*ClientSession, error) {
	return c.sessionClient().Open(ctx, pc)
}

func (c *Client) sessionClient() *whipclient.Client {
	return &whipclient.Client{URL: c.URL, Token: c.Token, HTTP: c.HTTP, Trickle: c.Trickle, NewPeerConnection: c.NewPeerConnection}
}

// Stay plays until ctx is done. It reconnects when the server asks it to and when a
// session is lost. During a move the old session continues until the new one has caught
// up, so that no packet is missed.
//
// connect creates the peer connection of each session, with its transceivers; Stay sets
// its OnTrack handler and closes it. read receives the packets of all sessions as one
// stream, without duplicates and with continuous sequence numbers and timestamps.
// notify, if not nil, is called for each Step. Both are called from the same goroutine.
// Stay returns nil when ctx is done, or a *ResponseError if the server refuses the
// viewer.
func (c *Client) Stay(
	ctx context.Context, connect func() (*webrtc.PeerConnection, error),
	read func(*webrtc.TrackRemote, *rtp.Packet), notify func(Step),
) error {
	return c.sessionClient().Stay(ctx, whipclient.Staying{Connect: connect, Read: read, Told: notify})
}
