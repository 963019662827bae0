package session

import (
	"net/netip"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// Role distinguishes publishers from viewers.
type Role string

// The roles.
const (
	RolePublisher Role = "publisher"
	RoleViewer    Role = "viewer"
)

// Labels describe a session in logs and lists.
type Labels struct {
	Room, Publication string
	Identity          string // of the user who opened the session; "" without authentication
	Name              string // that user's display name
	Token             Token  // the token that opened the session
	Protocol          string `json:",omitempty"` // such as "rtmp"; "" for WHIP and WHEP
	Preview           bool   `json:",omitempty"` // an administrator's viewer, which is not part of the audience
	Value             any    `json:"-"`          // reserved for the owner of the Table; must be comparable
}

// Token holds the token claims that still matter after a session is opened.
type Token struct {
	ID              string    // "" if the token has no ID
	Issued, Expires time.Time // zero if unknown, and if it never expires
}

// Config configures a Table.
type Config struct {
	Node  string         // node name, the first part of session IDs
	URL   string         // public base URL for Location headers, without a trailing slash
	Media netip.AddrPort // UDP listen address; port 0 picks a free port
	// Candidates are the addresses in answers; if empty, the listen address or those of the interfaces.
	// Port 0 stands for the media port.
	Candidates []netip.AddrPort
	// TCP adds ICE-TCP candidates. The caller must listen on the TCP port with the
	// number of the media port and pass its connections to ServeTCP.
	TCP       bool
	Simulcast bool // accept simulcast; if false, publishers send one video stream
	// LenientPatch accepts a PATCH without If-Match as a trickle if it has the current
	// ICE credentials, and refuses a malformed one with an *OfferError.
	LenientPatch bool
	// NoRedundancy keeps FlexFEC out of answers, and gives viewers no redundancy for their loss.
	NoRedundancy bool
	// Overloaded, if not nil, reports whether the node is overloaded; see CauseNodeOverloaded. It must not block.
	Overloaded func() bool
	// Timeouts; zero means the default.
	ConnectTimeout time.Duration // from the 201 response until DTLS completes; default 40 s (RFC 8863)
	ConsentTimeout time.Duration // silence that ends a session; default 30 s
	// OnEvent, if not nil, receives session events. The calls for one session are
	// serialized and in order. It must not block or call a Table method that waits for
	// a session.
	OnEvent func(Event)
	// OnTransport, if not nil, is called within a second of a change of a connected
	// session's transport. It needs OnEvent, and is called under the same rules.
	OnTransport func(TransportChange)
	// OnPublisherChange, if not nil, is called when the result of a session's Save may have changed. It
	// must neither block nor call the session.
	OnPublisherChange func(*Session)
	// OnPublisherEnd must be set with OnPublisherChange. It is called when such a session has ended
	// without being suspended, before its peer is told. It may wait for the disk.
	OnPublisherEnd func(*Session)
	// Secret lets the Table tell the viewers of an earlier one with the same secret that they are
	// disconnected. It may be nil.
	Secret []byte
	// Paused leaves datagrams in the socket until Table.Start.
	Paused bool

	// Env is for the tests of this module. Leave it nil.
	Env *env.Env
}

// PublisherSetup holds the parameters and callbacks of a publisher's session. The
// callbacks are called one at a time and never after Closed has returned. They must not
// block.
type PublisherSetup struct {
	ID        string // from Table.NewID; generated if empty
	Labels    Labels
	Request   Request      // only for Session.Save
	Remote    netip.Addr   // client address, used to limit unconnected sessions; zero and loopback are exempt
	Connected func() error // called when DTLS completes; an error ends the session
	Track     func(*transport.IncomingTrack)
	Closed    func(diagnosis.Cause)
	// Diagnose, if not nil, returns the problem with the media of a connected session,
	// or "" if there is none. It may run concurrently with the other callbacks.
	Diagnose func(now time.Time) diagnosis.Cause
	// Near lists addresses of the client, or that it has reached, the most telling first. The
	// answer's first candidate is the one that is most likely to be reachable from there.
	Near []netip.Addr
}

// ViewerSetup holds the parameters and callbacks of a viewer's session. The rules of
// PublisherSetup apply.
type ViewerSetup struct {
	ID        string // from Table.NewID; generated if empty
	Labels    Labels
	Remote    netip.Addr                  // client address
	Prefer    []webrtc.RTPCodecCapability // codecs being published
	Connected func(v *egress.Viewer, sections []negotiate.ViewerSection)
	Closed    func(diagnosis.Cause)
	Diagnose  func(now time.Time) diagnosis.Cause // see PublisherSetup.Diagnose
	Near      []netip.Addr                        // see PublisherSetup.Near
}

// Info is a snapshot of a session.
type Info struct {
	ID      string // see PublicID
	Role    Role
	Labels  Labels
	State   string          // "connecting", "live", "silent" or "ended"
	Cause   diagnosis.Cause // why the session ended, or its current problem; "" if there is none
	Since   time.Time
	Viewer  *egress.ViewerStats // viewers only
	RTT     time.Duration
	Profile string // SRTP protection profile; "" before DTLS completes
	// Transport is TransportUDP, TransportTCP or TransportRelay, or "" before the peer
	// has been reached.
	Transport string
}
