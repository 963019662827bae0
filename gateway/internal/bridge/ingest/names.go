package ingest

import (
	"slices"
	"sync"
)

// maxSessionsOfName allows a publisher and its successor.
const maxSessionsOfName = 2

// nameKey identifies a publication.
type nameKey struct{ room, publication string }

// names limits what the sessions of one publication cost, so that a room's limit on publications
// also bounds its sessions and processes. The zero value is empty.
type names struct {
	mu         sync.Mutex               // guards the fields below
	sessions   map[nameKey][]*publisher // oldest first
	converting map[nameKey]bool
}

// add registers a session, and returns the one that has to give way to it, or nil. That is
// never the one that has been on air the longest.
func (n *names) add(key nameKey, p *publisher) (displaced *publisher) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sessions == nil {
		n.sessions = map[nameKey][]*publisher{}
	}
	others := n.sessions[key]
	if len(others) == maxSessionsOfName {
		i := slices.IndexFunc(others, func(other *publisher) bool { return !other.started.Load() })
		if i < 0 {
			i = len(others) - 1 // it waits for the takeover
		}
		displaced = others[i]
		others = slices.Delete(others, i, i+1)
	}
	n.sessions[key] = append(others, p)
	return displaced
}

// remove reverses add. The session may have been displaced.
func (n *names) remove(key nameKey, p *publisher) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if others := slices.DeleteFunc(n.sessions[key], func(other *publisher) bool { return other == p }); len(others) > 0 {
		n.sessions[key] = others
	} else {
		delete(n.sessions, key)
	}
}

// any reports whether a session of a publication matches.
func (n *names) any(key nameKey, matches func(*publisher) bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.sessions[key], matches)
}

// takeConverter reserves the one converter of a publication, and reports whether it was free.
func (n *names) takeConverter(key nameKey) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.converting[key] {
		return false
	}
	if n.converting == nil {
		n.converting = map[nameKey]bool{}
	}
	n.converting[key] = true
	return true
}

func (n *names) releaseConverter(key nameKey) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.converting, key)
}
