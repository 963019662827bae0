package direct

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

const (
	// reportInterval is how often peers are asked to report, and reportLifetime how long
	// a report keeps its sender a peer. Each report proves the sender's grants again.
	reportInterval = 5 * time.Second
	reportLifetime = 4 * reportInterval
	// maxPeers limits the reports that a room keeps. It exceeds maxLimit, because peers
	// still report their paths after a call has outgrown the limit.
	maxPeers = 2 * maxLimit
	// crowd is the number of sessions and participants beyond which a call is updated
	// only once per reportInterval, so that a viewer's arrival has a constant cost.
	crowd = 64
)

// Plan tells the participants of a room how to send and receive.
type Plan struct {
	Mode    string   `json:"mode"`
	Reason  *string  `json:"reason"` // nil in direct mode
	Limit   int      `json:"limit"`
	Peers   []Peer   `json:"peers"`
	Standby []string `json:"standby"` // publications that the gateway does not need now
	// ReportInterval is in milliseconds. It is 0 if reports could not change the mode.
	ReportInterval int64 `json:"report_interval_ms"`
}

// Peer is a participant that can connect directly.
type Peer struct {
	Participant  string   `json:"participant"`
	Subscribe    bool     `json:"subscribe"`    // it may receive
	Publications []string `json:"publications"` // it may send these
}

// Sender is the verified sender of a Report.
type Sender struct {
	Participant        string // its ID in the room
	Person             access.Participant
	Publish, Subscribe bool // its grants
}

// peer is what a call knows about a participant that has reported.
type peer struct {
	Sender
	report   Report
	reported time.Time
	limiter  *rate.Limiter
	paths    []Path // of the report, without those that the plan does not allow
}

// call is the state of one room that allows direct connections.
type call struct {
	decision decision
	plan     Plan
	size     int              // participants
	peers    map[string]*peer // by participant
	// fallbacks holds the viewer sessions of participants, which may outlast them.
	fallbacks map[string]bool
	crowded   bool
	timer     *time.Timer // for the next update
}

// observation is the state of a room and its node at one time.
type observation struct {
	now      time.Time
	settings cluster.Room
	pushed   bool // the room has an enabled destination
	events.State
	load float64
	// publisher returns the person behind a session on this node.
	publisher func(session string) (access.Participant, bool)
}

// update makes a new plan. It returns the changes of mode and paths.
func (c *call) update(o *observation) (changes []events.PathChange) {
	c.size, c.crowded = len(o.Participants), len(o.Participants)+len(o.Sessions) > crowd
	maps.DeleteFunc(c.peers, func(id string, p *peer) bool {
		return o.now.Sub(p.reported) > reportLifetime ||
			!slices.ContainsFunc(o.Participants, func(q events.Participant) bool { return q.Participant == id })
	})
	peers := c.listPeers(o)
	before := c.decision
	next := before.next(o.now, c.conditions(o.load), c.size, c.blocker(o, peers))
	if len(peers) > 0 || !before.changed.IsZero() { // the call begins with its first peer
		c.decision = next
	}
	c.plan = Plan{Mode: next.mode(), Limit: next.limit, Peers: peers, Standby: []string{}}
	if o.settings.Direct && c.size <= maxLimit {
		c.plan.ReportInterval = reportInterval.Milliseconds()
	}
	if !next.direct {
		c.plan.Reason = &next.reason
	}
	if next.direct != before.direct {
		changes = append(changes, events.PathChange{Before: before.mode(), After: next.mode(), Cause: cmp.Or(next.reason, "allowed")})
	}
	for _, p := range peers {
		changes = append(changes, c.updatePaths(c.peers[p.Participant], o)...)
	}
	for _, p := range peers {
		for _, publication := range p.Publications {
			if next.direct && !c.needsGateway(o, p.Participant, publication) {
				c.plan.Standby = append(c.plan.Standby, publication)
			}
		}
	}
	return changes
}

// listPeers returns the peers in joining order. A peer may send directly only what it
// publishes at the gateway, which has checked its right to that name.
func (c *call) listPeers(o *observation) []Peer {
	peers, taken := []Peer{}, map[string]bool{}
	for _, participant := range o.Participants {
		p := c.peers[participant.Participant]
		if p == nil {
			continue
		}
		// A peer must not keep a grant by withholding its next report.
		p.Publish = p.Publish && slices.Contains(participant.Grants, string(auth.Publish))
		p.Subscribe = p.Subscribe && slices.Contains(participant.Grants, string(auth.Subscribe))
		listed := Peer{Participant: p.Participant, Subscribe: p.Subscribe, Publications: []string{}}
		for _, pub := range o.Publications {
			if !p.Publish || taken[pub.Publication] || !slices.Contains(p.report.Publications, pub.Publication) {
				continue
			}
			if person, known := o.publisher(pub.Session); known && person.Key != "" && person == p.Person {
				listed.Publications, taken[pub.Publication] = append(listed.Publications, pub.Publication), true
			}
		}
		peers = append(peers, listed)
	}
	return peers
}

// conditions combines the worst measurements. Only publishers need an uplink.
func (c *call) conditions(load float64) conditions {
	worst := conditions{load: load}
	for _, p := range c.peers {
		r := &p.report
		if p.Publish && len(r.Publications) > 0 && r.Uplink > 0 && (worst.uplink == 0 || r.Uplink < worst.uplink) {
			worst.uplink = r.Uplink
		}
		worst.rtt, worst.loss = max(worst.rtt, time.Duration(r.RTT*float64(time.Millisecond))), max(worst.loss, r.Loss)
	}
	return worst
}

// blocker returns the reason why the room needs the gateway whatever its network, or "".
func (c *call) blocker(o *observation, peers []Peer) string {
	hasViewer := c.updateFallbacks(o)
	isMuted := func(p events.Publication) bool {
		return p.Muted != events.Muted{} && senderOf(peers, p.Publication) != ""
	}
	switch {
	case !o.settings.Direct:
		return reasonOff
	case o.settings.Record || len(o.Recordings) > 0:
		return reasonRecording
	case o.settings.HLS:
		return reasonHLS
	case o.settings.Mix != nil:
		return reasonMix
	case slices.ContainsFunc(o.Publications, isMuted):
		return reasonMuted
	case hasViewer || o.pushed:
		return reasonViewer
	case c.size > maxLimit:
		return reasonSize
	case len(peers) == 0:
		return reasonNoPeers
	}
	return ""
}

// updateFallbacks finds the viewer sessions that belong to participants. It reports
// whether there is any other.
func (c *call) updateFallbacks(o *observation) (hasViewer bool) {
	type person struct {
		identity string
		claimed  bool
	}
	present := make(map[person]bool, len(o.Participants))
	for _, p := range o.Participants {
		present[person{p.Identity, p.Claimed}] = p.Identity != ""
	}
	fallbacks := map[string]bool{}
	for _, s := range o.Sessions {
		switch {
		case s.Role != "viewer":
		case c.fallbacks[s.Session] || present[person{s.Identity, s.Claimed}]:
			fallbacks[s.Session] = true
		default:
			hasViewer = true
		}
	}
	c.fallbacks = fallbacks
	return hasViewer
}

// updatePaths accepts the reported paths of a peer, and returns their changes. A path
// ends with its publication, which is not a change.
func (c *call) updatePaths(p *peer, o *observation) (changes []events.PathChange) {
	var paths []Path
	for _, pub := range o.Publications {
		wasDirect := isDirect(p.paths, pub.Publication)
		path := Path{Publication: pub.Publication, Path: modeGateway, Cause: causeMode}
		if reported := findPath(p.report.Paths, pub.Publication); reported != nil {
			path = *reported
		} else if !wasDirect {
			continue
		}
		sender := senderOf(c.plan.Peers, pub.Publication)
		if path.Path == modeDirect && !wasDirect && (!c.decision.direct || !p.Subscribe || sender == "" || sender == p.Participant) {
			continue
		}
		paths = append(paths, path)
		change := events.PathChange{Participant: p.Participant, Publication: pub.Publication, Before: modeGateway, After: path.Path, Cause: path.Cause}
		if wasDirect {
			change.Before = modeDirect
		}
		if path.Cause == causeMode {
			change.Cause = cmp.Or(c.decision.reason, causeClosed)
		}
		if change.Before != change.After {
			changes = append(changes, change)
		}
	}
	p.paths = paths
	return changes
}

// needsGateway reports whether anybody receives a publication from the gateway, or is
// about to. That includes the next participant of a sender that is alone.
func (c *call) needsGateway(o *observation, sender, publication string) bool {
	if slices.ContainsFunc(o.Sessions, func(s events.Session) bool {
		return s.Role == "viewer" && (s.Publication == publication || s.Publication == "")
	}) {
		return true
	}
	receivers := 0
	for _, participant := range o.Participants {
		switch p := c.peers[participant.Participant]; {
		case participant.Participant == sender, p != nil && !p.Subscribe:
		case p == nil || !isDirect(p.paths, publication):
			return true
		default:
			receivers++
		}
	}
	return receivers == 0
}

// senderOf returns the participant that may send a publication directly, or "".
func senderOf(peers []Peer, publication string) string {
	for _, p := range peers {
		if slices.Contains(p.Publications, publication) {
			return p.Participant
		}
	}
	return ""
}
