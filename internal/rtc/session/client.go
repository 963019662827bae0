package session

import (
	"context"
	"errors"
	"net/http"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
)

// Client opens sessions at any WHIP or WHEP endpoint. It is the common part of
// whip.Client and whep.Client.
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

// Open sends an offer for pc and applies the answer. It follows 307 and 308 redirects.
// The caller keeps ownership of pc, even on error. Error responses are returned as
// *ResponseError.
//
// If pc has no ICE servers, Open sets those from the response. They take effect at once
// with Trickle or a relay-only policy, and otherwise at the next ICE restart.
func (c *Client) Open(ctx context.Context, pc *webrtc.PeerConnection) (*ClientSession, error) {
	s, err := (*whipclient.Client)(c).Open(ctx, pc)
	return (*ClientSession)(s), exportError(err)
}

// ClientSession is the client's side of a WHIP or WHEP session.
type ClientSession whipclient.ClientSession

func (s *ClientSession) internal() *whipclient.ClientSession { return (*whipclient.ClientSession)(s) }

// Location returns the session URL, or "" if the server sent none.
func (s *ClientSession) Location() string { return s.internal().Location() }

// ETag returns the entity tag of the current ICE session, as the server sent it.
func (s *ClientSession) ETag() string { return s.internal().ETag() }

// Trickle sends candidates (RFC 9725 section 4.3.2). Without candidates, it sends
// end-of-candidates.
func (s *ClientSession) Trickle(ctx context.Context, candidates ...webrtc.ICECandidateInit) error {
	return exportError(s.internal().Trickle(ctx, candidates...))
}

// Restart performs an ICE restart (RFC 9725 section 4.3.3), for example after a network
// change.
func (s *ClientSession) Restart(ctx context.Context) error {
	return exportError(s.internal().Restart(ctx))
}

// Close ends the session with a DELETE request. A 404 response is not an error. The
// caller must close the PeerConnection.
func (s *ClientSession) Close(ctx context.Context) error { return exportError(s.internal().Close(ctx)) }

// Staying holds the callbacks of Client.Stay.
type Staying struct {
	// Connect creates the PeerConnection for each session, with its tracks or
	// transceivers. Stay closes it, and sets its OnTrack handler if Read is not nil.
	Connect func() (*webrtc.PeerConnection, error)
	// Read receives the packets of all successive sessions as one stream: each packet
	// once, with continuous sequence numbers and timestamps. It is called from a single
	// goroutine. It is nil for a publisher.
	Read func(*webrtc.TrackRemote, *rtp.Packet)
	// Told, if not nil, is notified of progress, on the same goroutine as Read.
	Told func(StayStep)
}

// StayStep is a progress notification from Client.Stay.
type StayStep struct {
	What StayEvent
	URL  string // endpoint of the session concerned
	Err  error  // set for StayFailed
}

// StayEvent is the kind of a StayStep.
type StayEvent string

// The kinds of StayStep.
const (
	StayUp     = StayEvent(whipclient.StayUp)     // the first session is open, or a lost one has been replaced
	StayMoving = StayEvent(whipclient.StayMoving) // the server asked the client to reconnect
	StayMoved  = StayEvent(whipclient.StayMoved)  // the new session has taken over
	StayLost   = StayEvent(whipclient.StayLost)   // the session is gone, and a new one is being opened
	StayFailed = StayEvent(whipclient.StayFailed) // an attempt to open a session failed
)

// Stay opens a session and keeps one open until ctx is done. It reconnects when the
// server moves the session to another node or the session is lost. During a move, the
// old session is closed only after the new one has taken over. Stay returns nil when
// ctx is done, or a *ResponseError if the server refuses the session permanently.
func (c *Client) Stay(ctx context.Context, o Staying) error {
	options := whipclient.Staying{Read: o.Read}
	options.Connect = func() (*webrtc.PeerConnection, error) {
		pc, err := o.Connect()
		if e, ok := errors.AsType[*ResponseError](err); ok { // it decides whether Stay retries
			err = convertedError{err, (*whipclient.ResponseError)(e)}
		}
		return pc, err
	}
	if o.Told != nil {
		options.Told = func(s whipclient.StayStep) {
			o.Told(StayStep{What: StayEvent(s.What), URL: s.URL, Err: exportError(s.Err)})
		}
	}
	return exportError((*whipclient.Client)(c).Stay(ctx, options))
}
