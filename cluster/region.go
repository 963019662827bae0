package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Every write waits for a majority of the voters, so the leader gathers a majority in one
// region, the home region. That region must have a vote already, and gets no more than it
// needs. At most two votes therefore move, and the nodes that were added for a large
// audience cannot take the quorum with them when they stop.

// homeVotes is the majority of the largest number of voters.
const homeVotes = 3

// markHome marks the members of the home region: the one with homeVotes, or else the
// largest that has a vote and enough members. Dead members count until they are removed,
// so that a restart moves no vote. There is no home unless every member has a region.
func (p plan) markHome() {
	members, votes := map[string]int{}, map[string]int{}
	for _, m := range p.members {
		if m.unlisted {
			continue
		}
		if m.Region == "" {
			return
		}
		members[m.Region]++
		if m.votes() {
			votes[m.Region]++
		}
	}
	maps.DeleteFunc(votes, func(region string, _ int) bool { return members[region] < homeVotes })
	if len(votes) == 0 {
		return
	}
	home := slices.MaxFunc(slices.Collect(maps.Keys(votes)), func(a, b string) int {
		return cmp.Or(votes[a]/homeVotes-votes[b]/homeVotes, members[a]-members[b], votes[a]-votes[b], strings.Compare(b, a))
	})
	for i := range p.members {
		p.members[i].home = p.members[i].Region == home
	}
}

// homeCandidate returns the member that should take a vote from another region, or nil.
// It is promoted before the other voter is removed as surplus, and only while all voters
// are healthy, so the cluster tolerates as many failures at every step.
func (p plan) homeCandidate(voters []memberStatus) *memberStatus {
	atHome := 0
	for _, m := range voters {
		if !m.healthy {
			return nil
		}
		if m.home {
			atHome++
		}
	}
	if 2*atHome > len(voters) {
		return nil
	}
	return p.candidate(true)
}

// A node of a version without regions drops them from the member records, and so from
// the snapshots that it stores and sends. Heartbeats therefore repeat the regions.

// regionsOf returns the regions of the members by incarnation, for the leader to send.
func (t *heartbeatTracker) regionsOf(members []Member) map[uint64]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	regions := map[uint64]string{}
	for _, m := range members {
		if h := t.heartbeats[m.Node]; h.Incarnation == m.Incarnation {
			m.Region = cmp.Or(m.Region, h.Region)
		}
		if m.Region != "" {
			regions[m.Incarnation] = m.Region
		}
	}
	return regions
}

// restoreRegions fills in the regions that the members' records lack.
func (t *heartbeatTracker) restoreRegions(members []Member) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, m := range members {
		members[i].Region = cmp.Or(m.Region, t.current.Regions[m.Incarnation])
	}
	return members
}
