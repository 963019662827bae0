package transport

import (
	"crypto/rand"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// ViewerGroup creates viewers and holds the state that they share.
type ViewerGroup struct {
	// HandshakeTimeout is the time allowed from a viewer's first check to the end of its
	// handshake. It may be changed only before the first viewer is opened.
	HandshakeTimeout time.Duration

	cfg     Config
	mux     *mux.Mux
	log     *slog.Logger
	plane   *egress.Plane
	dtls    dtlsOptions
	limiter *handshakeLimiter
	resumes chan struct{} // semaphore for resumed connections
	wg      sync.WaitGroup

	started, done, failed atomic.Uint64 // handshakes
}

// NewViewerGroup returns a group whose viewers send media through plane.
func NewViewerGroup(cfg Config, plane *egress.Plane) *ViewerGroup {
	return &ViewerGroup{
		HandshakeTimeout: min(maxHandshakeTime, cfg.ConnectTimeout),
		cfg:              cfg, mux: cfg.Mux, log: cfg.Log, plane: plane,
		dtls:    newDTLSOptions(cfg.Certificate, cfg.Log),
		limiter: newHandshakeLimiter(maxHandshakes),
		resumes: make(chan struct{}, maxResumes),
	}
}

// NewAnswerConfig returns the SDP parameters for a new viewer, with random credentials.
// The codecs in prefer are those being published.
func (g *ViewerGroup) NewAnswerConfig(peer Peer, prefer []webrtc.RTPCodecCapability) negotiate.AnswerConfig {
	local := g.mux.NewCredentials()
	c := g.cfg.answerConfig(negotiate.Credentials(local), peer)
	c.CNAME, c.Prefer = newCNAME(), prefer
	return c
}

// ViewerParams holds the result of a viewer's SDP negotiation and its callbacks.
type ViewerParams struct {
	Session      Session
	Peer         Peer
	Local        negotiate.AnswerConfig // from NewAnswerConfig
	Remote       negotiate.Credentials
	Fingerprints []negotiate.Fingerprint // the viewer's
	Sections     []negotiate.ViewerSection
	Active       bool // the gateway is the DTLS client
	// Connected is called through Session.Notify once media can be sent.
	Connected func(*egress.Viewer, []negotiate.ViewerSection)
	// Data, if not nil, serves a data channel on its own goroutine. MaxMessage is the size
	// of the largest message that the viewer accepts on it.
	Data       func(*DataChannel)
	MaxMessage int
}

// Open creates a viewer and starts answering its connectivity checks.
func (g *ViewerGroup) Open(p ViewerParams) *Viewer {
	streams := egress.ViewerConfig{CNAME: p.Local.CNAME}
	for _, s := range p.Sections {
		streams.Streams = append(streams.Streams, egress.StreamConfig{
			Kind: s.Kind, MID: s.MID, SSRC: s.SSRC, RTXSSRC: s.RTXSSRC, Extensions: s.Extensions, MixedExtensions: s.MixedExtensions,
			FECSSRC: s.FECSSRC, FECPayloadType: s.FECPayloadType,
		})
	}
	v := &Viewer{
		group: g, session: p.Session, peer: p.Peer, active: p.Active, fingerprints: slices.Clone(p.Fingerprints),
		created: time.Now(), egress: g.plane.NewViewer(streams), sections: p.Sections, connected: p.Connected,
		current: mux.NewGeneration(mux.Credentials{UFrag: p.Local.UFrag, Pwd: p.Local.Pwd}, mux.Credentials(p.Remote)),
	}
	if p.Data != nil {
		v.data = &viewerData{channels: newChannelSet(p.Session, p.Data, p.MaxMessage)}
	}
	v.lastReceived.Store(v.created.UnixNano())
	g.mux.AddUfrag(p.Local.UFrag, v)
	return v
}

// HandshakeStats counts viewers' DTLS handshakes.
type HandshakeStats struct {
	Started, Done, Failed uint64
	UnderWay, Waiting     int // current values
}

// Stats returns the handshake counters.
func (g *ViewerGroup) Stats() HandshakeStats {
	st := HandshakeStats{Started: g.started.Load(), Done: g.done.Load(), Failed: g.failed.Load()}
	st.UnderWay, st.Waiting = g.limiter.counts()
	return st
}

// Wait waits for the handshake and alert goroutines. All viewers must have been closed.
func (g *ViewerGroup) Wait() { g.wg.Wait() }

// newCNAME returns an RTCP name with 80 random bits.
func newCNAME() string { return strings.ToLower(rand.Text()[:16]) }
