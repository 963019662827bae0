package relay

import (
	"maps"
	"slices"
)

// State is a snapshot of a Pull.
type State struct {
	Room         string
	Source       string // the node that is asked for the room
	Sources      []Source
	Publications []Publication
	Err          error // why the source is unavailable, or nil
}

// Source is a node that the room is received from. There are two during a change of
// source.
type Source struct {
	Node           string
	Standby        string // node to use if this one is lost; "" means ask State.Source again
	Complete       bool   // all of its publications are live here
	Lost           bool   // the connection has ended; its publications are kept briefly
	Packets, Bytes uint64
}

// Publication is a publication that the Pull receives.
type Publication struct {
	Name, Session string
	Path          []string // nodes that it came through, starting with the publisher's
}

// State returns a snapshot of the Pull.
func (p *Pull) State() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := State{Room: p.room, Source: p.source, Err: p.err}
	for _, u := range p.upstreams {
		s.Sources = append(s.Sources, Source{
			Node: u.node, Standby: u.standby, Complete: u.complete, Lost: !u.lost.IsZero(),
			Packets: u.packets.Load(), Bytes: u.bytes.Load(),
		})
	}
	for _, name := range slices.Sorted(maps.Keys(p.mirrors)) {
		m := p.mirrors[name]
		s.Publications = append(s.Publications, Publication{Name: name, Session: m.session, Path: m.path})
	}
	return s
}

// Feeds returns how many nodes receive a room through this one, directly or indirectly.
func (r *Relay) Feeds(room string) int { return r.descendants(room, "") }
