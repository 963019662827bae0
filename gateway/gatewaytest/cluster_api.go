//go:build linux

package gatewaytest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"
)

// Placement is the owner of a room and its epoch.
type Placement struct {
	Owner string
	Epoch uint64
}

// Placement returns a room's placement as this node sees it, or the zero value if the
// room has none.
func (n *Member) Placement(ctx context.Context, room string) (p Placement, err error) {
	status, answer, err := n.c.Ask(ctx, http.MethodGet, n.URL+"/v1/rooms/"+room+"/placement", "")
	switch {
	case err != nil:
		return p, err
	case status == http.StatusNotFound:
		return p, nil
	case status != http.StatusOK:
		return p, fmt.Errorf("placement: %d %s", status, answer)
	}
	return p, json.Unmarshal(answer, &p)
}

// Leader waits until exactly one node leads the registry, and returns it.
func (c *Cluster) Leader() *Member {
	c.t.Helper()
	for limit := time.Now().Add(clusterStartTimeout); time.Now().Before(limit); time.Sleep(10 * time.Millisecond) {
		var leaders []*Member
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			if leads, err := n.Metric(c.t.Context(), "sluice_registry_leader", ""); err == nil && leads == 1 {
				leaders = append(leaders, n)
			}
		}
		if len(leaders) == 1 {
			return leaders[0]
		}
	}
	c.t.Fatal("the registry has no leader")
	return nil
}

// awaitVoters waits until the cluster tolerates as many faults as its size allows. A node is
// ready before it has a vote, and a leader that is lost in that time has no successor.
func (c *Cluster) awaitVoters() {
	c.t.Helper()
	const maxVoters = 5
	want := min(len(c.Nodes), maxVoters)
	if want%2 == 0 {
		want--
	}
	for _, n := range c.Nodes {
		Eventually(c.t, n.Name+" knows all voters", func() bool {
			code, body, err := c.Ask(c.t.Context(), http.MethodGet, n.URL+"/v1/cluster", "")
			if code == http.StatusUnauthorized || code == http.StatusForbidden {
				return true
			}
			var status struct{ Voters []string }
			return err == nil && json.Unmarshal(body, &status) == nil && len(status.Voters) >= want
		})
	}
}

// claimOffer is a minimal offer that the server accepts. It never connects.
const claimOffer = `v=0
o=- 1 1 IN IP4 127.0.0.1
s=-
t=0 0
a=group:BUNDLE 0
a=fingerprint:sha-256 00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF
a=setup:actpass
a=ice-ufrag:sluice
a=ice-pwd:sluicesluicesluicesluice
m=video 9 UDP/TLS/RTP/SAVPF 96
c=IN IP4 0.0.0.0
a=mid:0
a=sendonly
a=rtcp-mux
a=rtpmap:96 VP8/90000
a=ssrc:1234 cname:sluice
`

// Claim opens and at once ends a publisher's session, which gives the room an owner if
// it has none. It returns the status and, for 201, the owner.
func (c *Cluster) Claim(ctx context.Context, base, room string) (status int, owner string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/whip/"+room, strings.NewReader(strings.ReplaceAll(claimOffer, "\n", "\r\n")))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/sdp")
	resp, err := c.HTTP().Do(req)
	if err != nil {
		return 0, "", err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		return resp.StatusCode, "", nil
	}
	at, err := url.Parse(resp.Header.Get("Location"))
	if err != nil {
		return 0, "", fmt.Errorf("claim: %w", err)
	}
	owner, _, _ = strings.Cut(path.Base(at.Path), ".")
	// The session URL points at the balancer, but the node at base can route the
	// request too.
	status, _, err = c.Ask(ctx, http.MethodDelete, base+at.Path, "")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("claim: DELETE answered %d", status)
	}
	return http.StatusCreated, owner, err
}

// Metric returns the sum of a metric's samples. If value is not empty, only samples
// whose labels contain it count.
func (n *Member) Metric(ctx context.Context, name, value string) (sum float64, err error) {
	status, answer, err := n.c.Ask(ctx, http.MethodGet, "http://"+n.Admin+"/metrics", "")
	if err != nil || status != http.StatusOK {
		return 0, fmt.Errorf("metrics of %s: %d, %w", n.Name, status, err)
	}
	for line := range strings.Lines(string(answer)) {
		at := strings.LastIndexByte(strings.TrimSpace(line), ' ')
		if at < 0 || line[:at] != name && !strings.HasPrefix(line, name+"{") || !strings.Contains(line[:at], value) {
			continue
		}
		x, err := strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
		if err != nil {
			return 0, fmt.Errorf("metrics of %s: %w", n.Name, err)
		}
		sum += x
	}
	return sum, nil
}
