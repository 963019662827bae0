//go:build e2e && long && linux

package diagnosis_test

import (
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// faultBed holds the nodes that faults are injected into. Most faults use the embedded
// node.
type faultBed struct {
	*loggedNode
	// guarded requires tokens. natted advertises a private address, like a
	// misconfigured node behind NAT.
	guarded, natted func() *loggedNode
}

func newFaultBed(t *testing.T) *faultBed {
	t.Helper()
	return &faultBed{
		loggedNode: newLoggedNode(t, func(c *gateway.Config) { c.TURN = "127.0.0.1:0" }),
		guarded:    sync.OnceValue(func() *loggedNode { return newLoggedNode(t, fixture.WithKeys(t)) }),
		natted: sync.OnceValue(func() *loggedNode {
			return newLoggedNode(t, func(c *gateway.Config) {
				c.Advertise = []string{"10.0.0.1"}
				c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
		}),
	}
}

// causeProbe returns the cause that the affected client currently sees, or "" if there
// is none.
type causeProbe func() string

// sessionProbe returns a probe for the cause in the status of the peer's session.
func (r *loggedNode) sessionProbe(t *testing.T, p *peer) causeProbe {
	t.Helper()
	return func() string {
		h, _ := r.status(t, p)
		if h.Cause == nil {
			return ""
		}
		return *h.Cause
	}
}

var problemType = regexp.MustCompile(`"type":"/problems/([a-z0-9-]+)"`)

// refusalProbe posts a peer's offer and returns a probe for the problem in the
// response.
func (r *loggedNode) refusalProbe(t *testing.T, path string, o peerOptions) causeProbe {
	t.Helper()
	p := newPeer(t, o)
	p.addTracks(t, o)
	sdp := p.offer(t)
	if strings.HasPrefix(path, "/whep/") {
		sdp = strings.ReplaceAll(sdp, "a=sendrecv", "a=recvonly")
	}
	if o.offer != nil {
		sdp = o.offer(sdp)
	}
	a, err := r.post(t, path, o, sdp)
	if err != nil {
		t.Fatal(err)
	}
	return func() string {
		if m := problemType.FindStringSubmatch(a.Body); m != nil {
			return m[1]
		}
		return ""
	}
}

// Predicates that select the datagrams to drop.

func anyDatagram([]byte) bool { return true }

func isMedia(b []byte) bool { return b[0] >= 128 && b[0] < 192 }

func largerThan(n int) func([]byte) bool { return func(b []byte) bool { return len(b) > n } }

func isLargeDTLS(b []byte) bool { return len(b) > 300 && b[0] >= 20 && b[0] < 64 }

func withLoss(share float64) gatewaytest.Impairment { return gatewaytest.Impairment{Loss: share} }

// padFrames pads frames so that each takes several packets, about 500 kbit/s in total.
func padFrames(frame func(int) []byte) func(int) []byte {
	return func(n int) []byte {
		b := append([]byte(nil), frame(n)...)
		for len(b) < 2100 {
			b = append(b, 0x55) // after the slice, where it is not parsed
		}
		return b
	}
}

// paddedRate is the bit rate of padded frames, in bit/s.
const paddedRate = 2100 * 8 * 30

// stripNALUnits removes the NAL units whose types are in kinds from each frame.
func stripNALUnits(frame func(int) []byte, kinds string) func(int) []byte {
	start := []byte{0, 0, 1}
	return func(n int) []byte {
		var out []byte
		for i, unit := range strings.Split(string(frame(n)), string(start)) {
			unit = strings.TrimRight(unit, "\x00")
			if i > 0 && unit != "" && !strings.ContainsRune(kinds, rune(unit[0]&0x1f)) {
				out = append(append(out, 0, 0, 0, 1), unit...)
			}
		}
		return out
	}
}

// emulateLink returns an emulated link and changes o so that the peer connects through
// it.
func emulateLink(t *testing.T, r *loggedNode, o *peerOptions) *gatewaytest.UDPRelay {
	t.Helper()
	link := gatewaytest.NewUDPRelay(t, r.Sessions().MediaAddr(), 1, nil, nil)
	o.answer = rewriteCandidatePort("udp", link.Addr.Port())
	return link
}

// rewriteCandidatePort returns a function that changes the port of an answer's
// candidates for a protocol.
func rewriteCandidatePort(protocol string, port uint16) func(string) string {
	at := regexp.MustCompile(`(a=candidate:\S+ \d+ ` + protocol + ` \d+ \S+) \d+`)
	return func(sdp string) string { return at.ReplaceAllString(sdp, "${1} "+strconv.Itoa(int(port))) }
}

// publishPadded starts a publisher of padded frames in a room where viewers may wait.
func publishPadded(t *testing.T, r *loggedNode, room string, o peerOptions) *peer {
	t.Helper()
	createWaitingRoom(t, r, room)
	p := r.publisher(t, room, o).waitConnected(t)
	p.startSending(t, t.Context(), padFrames(loopClip(t, "gop300.h264")), opusFrame)
	return p
}

// WaitLive waits until the room is live.
func (r *loggedNode) waitLive(t *testing.T, room string) {
	t.Helper()
	testwait.Eventually(t, "the room is live", func() bool {
		info, err := r.Rooms().Info(room)
		return err == nil && info.Live
	})
}

// viewPadded starts a publisher of padded frames and returns a viewer that has received
// some.
func viewPadded(t *testing.T, r *loggedNode, room string, o peerOptions) *peer {
	t.Helper()
	publishPadded(t, r, room, peerOptions{})
	v := r.viewer(t, room, o).waitConnected(t)
	testwait.Eventually(t, "the viewer receives media", func() bool {
		for _, s := range r.Sessions().List() {
			if i := s.Info(); i.Labels.Room == room && i.Viewer != nil && i.Viewer.Packets > 100 {
				return true
			}
		}
		return false
	})
	return v
}

// faultyFromStart returns an injector for a session that has the fault from its start.
func faultyFromStart(role session.Role, o peerOptions) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		inject := badPublisher
		if role == viewerRole {
			inject = badViewer
		}
		return b.sessionProbe(t, inject(o)(t, b.loggedNode, room))
	}
}

// faultyVideo returns an injector for a publisher that sends the given video.
func faultyVideo(video func(t *testing.T) func(int) []byte) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		return b.sessionProbe(t, startPublisher(t.Context(), t, b.loggedNode, room, video(t), opusFrame))
	}
}

// degradedLink returns an injector that impairs a session's link once media flows.
func degradedLink(role session.Role, up, down gatewaytest.Impairment) func(*testing.T, *faultBed, string) causeProbe {
	return func(t *testing.T, b *faultBed, room string) causeProbe {
		t.Helper()
		var o peerOptions
		link := emulateLink(t, b.loggedNode, &o)
		var p *peer
		if role == publisherRole {
			p = publishPadded(t, b.loggedNode, room, o)
		} else {
			p = viewPadded(t, b.loggedNode, room, o)
		}
		link.Up.Set(up)
		link.Down.Set(down)
		return b.sessionProbe(t, p)
	}
}
