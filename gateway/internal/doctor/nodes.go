package doctor

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// A balancer may choose nodes at random, so there are several offers for each.
	offersPerNode = 5
	maxNodeOffers = 50
)

// nodeOf returns the node that a session URL of Sluice names, or "".
func nodeOf(session string) string {
	u, err := url.Parse(session)
	if err != nil {
		return ""
	}
	folder, id := path.Split(u.Path)
	name, _, hasName := strings.Cut(id, ".")
	if !hasName || !strings.HasSuffix(folder, "/s/") {
		return ""
	}
	return name
}

// checkOtherNodes tests the media port of each other node that the URL leads to, and names those that
// it does not reach. It reports nothing unless the token may list the nodes.
func (v *remoteCheck) checkOtherNodes(ctx context.Context, first *probe) {
	began, tested := time.Now(), nodeOf(first.session)
	if v.nodes == "" || tested == "" {
		return
	}
	untested := slices.DeleteFunc(v.listNodes(ctx), func(name string) bool { return name == tested })
	if len(untested) == 0 {
		return
	}
	nodeAt := map[netip.AddrPort]string{}
	if len(first.udp) > 0 {
		nodeAt[first.udp[0]] = tested
	}
	for offers := min(maxNodeOffers, offersPerNode*(1+len(untested))); v.ownRoom && offers > 0 && len(untested) > 0; offers-- {
		p := v.probeNewRoom(ctx)
		if p == nil {
			break
		}
		name := nodeOf(p.session)
		if i := slices.Index(untested, name); i >= 0 {
			untested = slices.Delete(untested, i, i+1)
			v.report.add("nodes", time.Now(), v.checkNode(ctx, p, nodeAt)...)
		}
		_, _ = v.requestDelete(ctx, p) // DELETE has its own check, and the session expires without it
	}
	if len(untested) > 0 {
		v.report.add("nodes", began, unjudged("run sluice doctor with the URL of each, and without --room",
			"no offer reached %s, so their media ports were not tested", strings.Join(untested, ", ")))
	}
}

// listNodes returns the first page of the nodes that accept sessions, or nothing if the server does not tell.
func (v *remoteCheck) listNodes(ctx context.Context) (names []string) {
	var page struct{ Items []struct{ ID, State string } }
	if v.getPage(ctx, v.nodes, "", &page) != nil {
		return nil // the other checks report a node that does not respond
	}
	for _, n := range page.Items {
		if n.State == "up" {
			names = append(names, n.ID)
		}
	}
	return names
}

// probeNewRoom opens a probe in a new room, which belongs to the node that gets the offer. It returns nil if that fails.
func (v *remoteCheck) probeNewRoom(ctx context.Context) *probe {
	offer, err := createOffer(true)
	if err != nil {
		return nil
	}
	folder, _ := path.Split(v.whip)
	r, err := v.post(ctx, folder+newRoomName(), offer)
	if err != nil || r.status != http.StatusCreated {
		return nil
	}
	p, _ := v.parseAnswer(r, offer) // checkNode reports an answer without candidates
	return p
}

// checkNode tests the UDP addresses of a probe. nodeAt has the node of each first address so far.
func (v *remoteCheck) checkNode(ctx context.Context, p *probe, nodeAt map[netip.AddrPort]string) []Result {
	name := nodeOf(p.session)
	if len(p.udp) > 0 {
		if other, isShared := nodeAt[p.udp[0]]; isShared {
			return []Result{fault("give each node its own address or port in --advertise",
				"it advertises %s, as %s does: clients reach only one of them", p.udp[0], other).withTarget(name)}
		}
		nodeAt[p.udp[0]] = name
	}
	check, err := connectivityCheck(p.user, p.pwd, 0)
	if err != nil {
		return []Result{fault("", "cannot build a connectivity check from the answer: %v", err).withTarget(name)}
	}
	ctx, cancel := context.WithTimeout(ctx, v.target.Patience)
	defer cancel()
	results, _ := v.tryUDP(ctx, p, check)
	for i, r := range results {
		results[i] = r.withTarget(strings.TrimSpace(name + " " + r.Target))
	}
	return results
}
