package placement

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/name"
)

const (
	// maxRegionMap limits the entries of a RegionMap.
	maxRegionMap = 1 << 16
	// remotePullTimeout limits the wait for a room from another region, so that the offer
	// has time left to go to the owner instead.
	remotePullTimeout = 2 * time.Second
)

// CheckRegion returns an error unless region is a valid name for a region.
func CheckRegion(region string) error {
	if !name.Valid(region) {
		return fmt.Errorf("%.80q is not the name of a region: want 1 to 64 characters of A-Z a-z 0-9 . _ - without a leading dot", region)
	}
	return nil
}

// RegionMap assigns client addresses to regions. A nil RegionMap is empty.
type RegionMap map[netip.Prefix]string

// ParseRegionMap parses entries of the form CIDR=REGION.
func ParseRegionMap(entries []string) (RegionMap, error) {
	if len(entries) > maxRegionMap {
		return nil, fmt.Errorf("%d entries: the limit is %d", len(entries), maxRegionMap)
	}
	m := make(RegionMap, len(entries))
	for _, entry := range entries {
		network, region, found := strings.Cut(entry, "=")
		prefix, err := netip.ParsePrefix(strings.TrimSpace(network))
		if !found || err != nil {
			return nil, fmt.Errorf("%.80q is not CIDR=REGION, such as 192.0.2.0/24=eu", entry)
		}
		if prefix.Addr().Is4In6() {
			return nil, fmt.Errorf("%s is an IPv4 network: write it as one", prefix)
		}
		prefix, region = prefix.Masked(), strings.TrimSpace(region)
		if err := CheckRegion(region); err != nil {
			return nil, err
		}
		if other, listed := m[prefix]; listed && other != region {
			return nil, fmt.Errorf("%s is in both %s and %s", prefix, other, region)
		}
		m[prefix] = region
	}
	return m, nil
}

// Lookup returns the region of the longest prefix that contains addr, or "".
func (m RegionMap) Lookup(addr netip.Addr) string {
	if len(m) == 0 {
		return ""
	}
	addr = addr.Unmap()
	for bits := addr.BitLen(); bits >= 0; bits-- {
		prefix, _ := addr.Prefix(bits) // bits is in range
		if region, found := m[prefix]; found {
			return region
		}
	}
	return ""
}

// isRemote reports whether another node is known to be in a different region.
func (p *Placer) isRemote(node string) bool {
	if p.node.Region == "" {
		return false
	}
	region := p.node.RegionOf(node)
	return region != "" && region != p.node.Region
}

// pull brings the room of a viewer's offer to this node.
func (p *Placer) pull(ctx context.Context, o Offer, owner string) error {
	if p.isRemote(owner) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, remotePullTimeout)
		defer cancel()
	}
	return p.edges.ensure(ctx, o.Room, o.Publication)
}

// candidatesIn returns the Candidates of one region.
func (p *Placer) candidatesIn(region string) []cluster.Member {
	return slices.DeleteFunc(p.Candidates(), func(m cluster.Member) bool { return m.Region != region })
}

// nearest returns the Candidates of this node's region, or all of them if there are
// none or this node has no region.
func (p *Placer) nearest() []cluster.Member {
	if p.node.Region != "" {
		if near := p.candidatesIn(p.node.Region); len(near) > 0 {
			return near
		}
	}
	return p.Candidates()
}

// steer returns the node that a client's offer should go to because of regions, or ""
// if they make no difference. That is a node of the region that the client asked for
// or, if this node is too busy for a viewer, the nearest one that is not. owner is "" for a
// room that the offer would open.
func (p *Placer) steer(o Offer, owner string) string {
	if owner != "" && (!o.Viewer || p.relayMode == "never") {
		return ""
	}
	if o.Hops > 0 {
		return p.steerPassedOn(o, owner)
	}
	for _, region := range o.Regions {
		if region == "" {
			continue
		}
		if region == p.node.Region {
			break
		}
		if node := p.choose(p.candidatesIn(region), owner); node != "" {
			return node
		}
	}
	switch {
	case owner == "" || p.node.Region == "":
		return ""
	case !p.acceptsRooms() || p.node.Load().Full:
		return p.choose(p.nearest(), owner)
	case p.isNearlyFull(p.node.ID): // it counts as full only after it has refused a viewer
		return p.choose(p.withSpareCapacity(p.candidatesIn(p.node.Region)), owner)
	}
	return ""
}

// steerPassedOn is steer for an offer that another node has sent here. That node may not know
// yet that this one is draining. The viewer then stays in this region instead of going to a
// distant owner.
func (p *Placer) steerPassedOn(o Offer, owner string) string {
	if o.Hops >= overflowHops || p.acceptsRooms() || !p.isRemote(owner) {
		return ""
	}
	return p.choose(p.candidatesIn(p.node.Region), owner)
}

// withSpareCapacity returns the candidates that are not nearly full.
func (p *Placer) withSpareCapacity(candidates []cluster.Member) []cluster.Member {
	return slices.DeleteFunc(slices.Clone(candidates), func(m cluster.Member) bool { return p.isNearlyFull(m.Node) })
}

// Successor returns the node to which a viewer of the owner's room should move from here.
func (p *Placer) Successor(owner string) string {
	if p.relayMode == "never" {
		return owner
	}
	return cmp.Or(p.choose(p.nearest(), owner), owner)
}

// choose returns the candidate that should serve a viewer, or "" if there is none. That is
// the room's owner, which needs no copy of the room, unless other nodes would relay it.
func (p *Placer) choose(candidates []cluster.Member, owner string) string {
	if spare := p.withSpareCapacity(candidates); len(spare) > 0 {
		candidates = spare
	}
	if i := slices.IndexFunc(candidates, func(m cluster.Member) bool { return m.Node == owner }); i >= 0 {
		if len(candidates) == 1 || p.relayMode != "always" && !p.isNearlyFull(owner) {
			return owner
		}
		candidates = slices.Delete(candidates, i, i+1)
	}
	if len(candidates) == 0 {
		return ""
	}
	return betterOfTwo(candidates).Node
}

// betterOfTwo returns the earlier of two random candidates. Always choosing the least
// loaded node would send everything there until its next load report.
func betterOfTwo(candidates []cluster.Member) cluster.Member {
	return candidates[min(rand.IntN(len(candidates)), rand.IntN(len(candidates)))] //nolint:gosec // not a secret
}

// Drain sets whether this node is draining. The nodes of its region then stop pulling
// rooms through it.
func (p *Placer) Drain(draining bool) { p.edges.relay.Drain(draining) }

// Dependents returns the number of links that have yet to leave this node after Drain.
func (p *Placer) Dependents() int { return p.edges.relay.Dependents() }
