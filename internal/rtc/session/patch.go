package session

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// A browser sends one PATCH per candidate: a burst of a few dozen, and a few more when
// its network changes.
const (
	patchRate  = 20 // per second
	patchBurst = 100
)

// patchHandler serves the PATCH requests of one session.
type patchHandler struct {
	mids    []string // of all offered sections
	limiter *rate.Limiter
	isWHEP  bool
	lenient bool // see Config.LenientPatch

	// mu makes checking a precondition and acting on it atomic. It is held during a
	// restart, and is taken before any other lock.
	mu       sync.Mutex
	offered  negotiate.Credentials // from the offer
	replaced negotiate.Credentials // from before the last restart
}

func newPatchHandler(o *negotiate.Offer) *patchHandler {
	mids := make([]string, len(o.Sections))
	for i, s := range o.Sections {
		mids[i] = strings.Clone(s.MID)
	}
	return &patchHandler{
		mids:    mids,
		limiter: rate.NewLimiter(patchRate, patchBurst),
		offered: negotiate.Credentials{UFrag: strings.Clone(o.UFrag), Pwd: strings.Clone(o.Pwd)},
	}
}

// patchTarget is the part of a Session that a patchHandler uses.
type patchTarget interface {
	ETag() string
	Restart(*negotiate.Fragment) (reply []byte, etag string, err error)
	remoteCredentials() negotiate.Credentials
}

func (p *patchHandler) serve(w http.ResponseWriter, r *http.Request, s patchTarget) error {
	if !p.limiter.Allow() {
		w.Header().Set("Retry-After", "1")
		return ErrRateLimited
	}
	if p.isWHEP && hasMediaType(r, typeSDP) {
		return ErrAnswered // WHEP section 4.5.1
	}
	if !hasMediaType(r, typeFragment) {
		w.Header().Set("Accept-Patch", typeFragment)
		return ErrMediaType
	}
	body, err := readBody(w, r, negotiate.ProblemFragment)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	wildcard, err := precondition(r.Header.Values("If-Match"), s.ETag())
	if errors.Is(err, ErrPreconditionRequired) && p.lenient {
		err = checkWithoutIfMatch(body, s.remoteCredentials())
	}
	if err != nil {
		return err
	}
	f, err := negotiate.ParseFragment(body)
	if err != nil {
		return err
	}
	restart, err := p.classify(f, s.remoteCredentials(), wildcard)
	if err != nil {
		return err
	}
	if !restart {
		// A lite agent learns addresses from checks, so the candidates are not needed.
		w.WriteHeader(http.StatusNoContent) // without ETag: RFC 9725 section 4.3.2
		return nil
	}
	before := s.remoteCredentials()
	reply, etag, err := s.Restart(f)
	if err != nil {
		return err
	}
	if current := s.remoteCredentials(); current != before {
		p.replaced = before
	}
	w.Header().Set("ETag", etag)
	return writeICE(w, http.StatusOK, typeFragment, reply)
}

// checkWithoutIfMatch accepts a PATCH without If-Match if its fragment has the current credentials, which
// identify the ICE session and rule out a restart. It reports a malformed fragment as such, because
// some clients carry on after 400, but not after 428.
func checkWithoutIfMatch(body []byte, current negotiate.Credentials) error {
	f, err := negotiate.ParseFragment(body)
	if err == nil && f.Credentials() != current {
		return ErrPreconditionRequired
	}
	return err
}

// classify reports whether a fragment is an ICE restart rather than a trickle. The
// credentials decide, not If-Match (RFC 9725 section 4.3.3).
func (p *patchHandler) classify(f *negotiate.Fragment, current negotiate.Credentials, wildcard bool) (restart bool, err error) {
	for _, mid := range f.MIDs {
		if !slices.Contains(p.mids, mid) && !slices.Contains(p.mids, "") {
			return false, refuse(negotiate.ProblemFragment, "no section of the offer has the mid %q", mid)
		}
	}
	sent := f.Credentials()
	switch {
	case sent == (negotiate.Credentials{}):
		return false, nil
	case sent == current:
		// The current credentials mean either a trickle or the retry of a restart whose
		// response was lost. A client that sends the entity tag has seen the response.
		// One that sends "*" after a restart has not, and gets the same response again.
		return wildcard && current != p.offered, nil
	case sent == p.offered || sent == p.replaced:
		return false, ErrPrecondition // a late request from an earlier ICE session
	case sent.UFrag == current.UFrag || sent.Pwd == current.Pwd:
		return false, refuse(negotiate.ProblemFragment, "an ICE restart changes both ice-ufrag and ice-pwd; only one was changed")
	}
	return true, nil
}

// precondition evaluates If-Match (RFC 9110 section 13.1.1). The result wildcard
// reports whether it was "*", which is also accepted in quotes, as printed in RFC 9725
// figure 4. Weak tags never match.
func precondition(fields []string, etag string) (wildcard bool, err error) {
	text := strings.Trim(strings.Join(fields, ","), " \t")
	if text == "" {
		return false, ErrPreconditionRequired
	}
	matched := false
	for tag := range strings.SplitSeq(text, ",") { // the gateway's tags contain no comma
		switch strings.Trim(tag, " \t") {
		case "*", `"*"`:
			return true, nil
		case etag:
			matched = true
		}
	}
	if !matched {
		return false, ErrPrecondition
	}
	return false, nil
}
