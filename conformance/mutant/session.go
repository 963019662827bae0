package mutant

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// session is the proxy's record of a session.
type session struct {
	protocol string // "WHIP" or "WHEP"
	room     string // path of the endpoint below /whip or /whep
	path     string // of the session URL at the backend
	started  time.Time

	mu     sync.Mutex // guards the fields below
	state  sessionState
	checks time.Time // arrival time of the first STUN request
}

// sessionState is a snapshot of a session.
type sessionState struct {
	offer, answer string // the latest of each, as the backend sees them
	first         string // ETag of the 201
	etag          string // the backend's current ETag
	shown         string // the ETag as the client knows it
	ended         bool   // DELETE succeeded
	cut           bool   // a fault blocks all further traffic
	subscribed    bool   // an event stream was created

	ufrag, pwd             string // the server's current credentials
	shownUfrag             string // the server's ufrag as the client knows it
	remoteUfrag, remotePwd string // of the client
	formerUfrag, formerPwd string // the server's credentials before the last restart
	candidates             []string
	addresses              []netip.AddrPort // of the client's candidates
}

// snapshot returns the current state.
func (s *session) snapshot() sessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// update calls f on the state with the lock held.
func (s *session) update(f func(*sessionState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.state)
}

// firstCheck returns the time of the session's first STUN request. The first call sets
// it to now.
func (s *session) firstCheck() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checks.IsZero() {
		s.checks = time.Now()
	}
	return s.checks
}

// recordClientSDP records the credentials and candidates in a client's offer, answer or
// fragment.
func (f *sessionState) recordClientSDP(text string) {
	d := parse(text)
	if u, p := d.first("a=ice-ufrag:"), d.first("a=ice-pwd:"); u != "" && p != "" {
		f.remoteUfrag, f.remotePwd = u, p
	}
	for _, part := range d.parts() {
		for _, line := range *part {
			if v, ok := strings.CutPrefix(line, "a=candidate:"); ok && !slices.Contains(f.candidates, v) {
				f.candidates = append(f.candidates, v)
				if a, ok := candidateAddress(line); ok {
					f.addresses = append(f.addresses, a)
				}
			}
		}
	}
}

// recordServerSDP records the credentials in the server's answer, offer or restart
// fragment.
func (f *sessionState) recordServerSDP(text string) {
	d := parse(text)
	if u, p := d.first("a=ice-ufrag:"), d.first("a=ice-pwd:"); u != "" && p != "" && u != f.ufrag {
		f.formerUfrag, f.formerPwd = f.ufrag, f.pwd
		f.ufrag, f.pwd, f.shownUfrag = u, p, u
	}
}

// candidateAddress returns the address of a UDP candidate line.
func candidateAddress(line string) (netip.AddrPort, bool) {
	fields := strings.Fields(line)
	if len(fields) < 8 || !strings.EqualFold(fields[2], "udp") {
		return netip.AddrPort{}, false
	}
	a, err := netip.ParseAddrPort(net.JoinHostPort(fields[4], fields[5]))
	return a, err == nil
}

// relocate replaces the address of a UDP candidate line.
func relocate(line string, to netip.AddrPort) string {
	fields := strings.Fields(line)
	fields[4], fields[5] = to.Addr().String(), strconv.Itoa(int(to.Port()))
	return strings.Join(fields, " ")
}
