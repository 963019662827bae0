package mutant

import (
	"net/http"
	"net/url"
	"strings"
	"time"
)

// record stores the session state that later requests and the relay need. It rewrites
// Location, Link and candidates to point at the proxy.
func (p *Proxy) record(x *exchange) {
	if sdp := x.reply.Get("Content-Type"); strings.HasPrefix(sdp, typeSDP) || strings.HasPrefix(sdp, typeFragment) {
		p.recordSDP(x)
	}
	if x.session != nil && x.urlKind == resource && x.status < 300 {
		switch x.request.Method {
		case http.MethodPatch:
			x.session.update(func(f *sessionState) { f.recordClientSDP(string(x.body)) })
		case http.MethodDelete:
			x.session.update(func(f *sessionState) { f.ended = true })
		}
	}
	for _, name := range []string{"Location", "Link"} {
		for i, v := range x.reply.Values(name) {
			x.reply[name][i] = p.rewriteTURNLink(strings.ReplaceAll(v, p.backend.String(), p.URL))
		}
	}
}

// recordSDP records an SDP from the backend and points its candidates at the relay.
func (p *Proxy) recordSDP(x *exchange) {
	d := parse(string(x.text))
	moved := d.edit(func(line string) string {
		if !strings.HasPrefix(line, "a=candidate:") {
			return line
		}
		at, ok := candidateAddress(line)
		if !ok {
			return line
		}
		p.relay.setTarget(at)
		return relocate(line, p.relay.addr)
	})
	s := x.session
	if at := x.reply.Get("Location"); at != "" && x.urlKind == endpoint {
		s = p.addSession(x, at)
	}
	if s != nil {
		etag := x.reply.Get("ETag")
		s.update(func(f *sessionState) {
			f.recordServerSDP(string(x.text))
			f.answer = string(x.text)
			if etag != "" {
				f.etag, f.shown = etag, etag
				if f.first == "" {
					f.first = etag
				}
			}
		})
		p.relay.register(s)
	}
	if moved {
		x.text = []byte(d.String())
	}
}

// addSession registers a new session.
func (p *Proxy) addSession(x *exchange, location string) *session {
	u, err := url.Parse(location)
	if err != nil {
		return nil
	}
	_, room, _ := strings.Cut(strings.TrimPrefix(x.url.Path, "/"), "/")
	s := &session{protocol: x.protocol, room: room, path: u.Path, started: time.Now()}
	s.state.offer = string(x.body)
	s.state.recordClientSDP(string(x.body))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions[u.Path] = s
	x.session = s
	return s
}

// live reports whether the room has a publisher session that has not been deleted.
func (p *Proxy) live(room string) bool {
	p.mu.Lock()
	var list []*session
	for _, s := range p.sessions {
		if s.protocol == "WHIP" && s.room == room {
			list = append(list, s)
		}
	}
	p.mu.Unlock()
	for _, s := range list {
		if !s.snapshot().ended {
			return true
		}
	}
	return false
}

// alias maps path to the backend path of a session.
func (p *Proxy) alias(path, backend string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.aliases[path] = backend
}
