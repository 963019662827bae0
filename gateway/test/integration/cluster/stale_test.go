package cluster_test

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	registry "github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// laggingCluster has two nodes. Only the first votes, so the leader never changes.
type laggingCluster struct {
	nodes []fixture.Node
	gates chan chan struct{} // the follower stops applying changes until one is closed
	holds int
}

func startLaggingCluster(t *testing.T) *laggingCluster {
	t.Helper()
	c := &laggingCluster{nodes: fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.WithRecording, fixture.WithDialLoopback), gates: make(chan chan struct{})}
	c.nodes[onFollower].OnRegistryChange(func(change registry.Change) {
		if change.Kind == registry.RoomCreated && strings.HasPrefix(change.Room.Name, "hold-") {
			gate := make(chan struct{})
			c.gates <- gate
			<-gate
		}
	})
	return c
}

// hold lets the follower catch up, and then keeps all later changes from its registry.
func (c *laggingCluster) hold(t *testing.T) (release func()) {
	t.Helper()
	c.holds++
	if _, err := c.nodes[onLeader].Registry().CreateRoom(t.Context(), registry.Request{}, registry.Room{Name: fmt.Sprint("hold-", c.holds)}); err != nil {
		t.Fatal(err)
	}
	gate := <-c.gates
	release = sync.OnceFunc(func() { close(gate) })
	t.Cleanup(release)
	return release
}

// staleRun runs the steps of one case.
type staleRun struct {
	staleCase
	nodes  []fixture.Node
	values map[string]string
}

func (c *laggingCluster) newRun(i int, tc staleCase) *staleRun {
	return &staleRun{tc, c.nodes, map[string]string{"$room": fmt.Sprint("room", i)}}
}

func (r *staleRun) expand(text string) string {
	for name, value := range r.values {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

// token returns the token of a caller. Each case has its own identities.
func (r *staleRun) token(t *testing.T, caller string) string {
	t.Helper()
	can := []auth.Grant{auth.Call}
	switch caller {
	case "$ticket", "$secret":
		return r.values[caller]
	case "nobody":
		return ""
	case "", "admin":
		can = fixture.AllGrants
	case "guest":
		can = []auth.Grant{auth.Publish, auth.Subscribe}
	}
	claims := fixture.ClaimsWith(r.expand(cmp.Or(caller, "operator")+"-$room"), "*", can...)
	claims.Issued = time.Now().Add(-time.Minute)
	return fixture.Mint(t, claims)
}

// prepare returns a function that sends the request of a step.
func (r *staleRun) prepare(t *testing.T, s staleStep) func() fixture.Response {
	t.Helper()
	method, path, _ := strings.Cut(r.expand(s.request), " ")
	body, header := r.expand(s.body), fixture.JSONHeaders(r.token(t, s.as))
	if direction, ok := map[string]webrtc.RTPTransceiverDirection{"/whip": webrtc.RTPTransceiverDirectionSendonly, "/whep": webrtc.RTPTransceiverDirectionRecvonly}[path[:5]]; ok {
		body, header = fixture.Offer(t, direction), append(fixture.BearerOf(r.token(t, s.as)), "Content-Type", "application/sdp")
	}
	for _, text := range s.header {
		header = append(header, r.expand(text))
	}
	return func() fixture.Response { return r.nodes[s.at].Do(t, method, path, header, body) }
}

var staleLinkValue = regexp.MustCompile(`"(recording|secret)":"([^"]+)"`)

var staleValue = regexp.MustCompile(`"(id|participant|ticket)":"([^"]+)"`)

// check compares a response with its step, and remembers its values.
func (r *staleRun) check(t *testing.T, s staleStep, resp fixture.Response) {
	t.Helper()
	text := fmt.Sprint(resp.Header, resp.Body)
	if s.status != resp.StatusCode && (s.status != 0 || resp.StatusCode/100 != 2) ||
		!strings.Contains(text, r.expand(s.has)) || s.hasNot != "" && strings.Contains(text, r.expand(s.hasNot)) {
		t.Fatalf("got %d %s for %+v with %v", resp.StatusCode, resp.Body, s, r.values)
	}
	if s.ignored {
		return
	}
	if m := staleValue.FindStringSubmatch(resp.Body); m != nil {
		r.values["$"+strings.Replace(m[1], "participant", "id", 1)] = m[2]
	}
	for _, m := range staleLinkValue.FindAllStringSubmatch(resp.Body, -1) {
		r.values["$"+m[1]] = m[2]
	}
	r.values["$etag"] = resp.Header.Get("ETag")
}

func (r *staleRun) run(t *testing.T, steps []staleStep) {
	t.Helper()
	for _, s := range steps {
		n := r.nodes[s.at]
		switch method, path, _ := strings.Cut(r.expand(s.request), " "); method {
		case "STREAM":
			fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+path, fixture.BearerOf(r.token(t, s.as))...).Next(t)
		case "PUBLISH":
			gatewaytest.Publish(t, n.URL(), path+"?token="+r.token(t, s.as), 30, fixture.CodecNamed(t, "VP8"))
			live := r.prepare(t, staleStep{at: s.at, request: "GET /v1/rooms/$room"})
			testwait.Eventually(t, "the room is live", func() bool { return strings.Contains(live().Body, `"live":true`) })
		default:
			r.check(t, s, r.prepare(t, s)())
		}
	}
}

// checkLagging releases the follower once the request has been answered or waits for it.
func (c *laggingCluster) checkLagging(t *testing.T, r *staleRun) {
	t.Helper()
	r.run(t, r.before)
	release := c.hold(t)
	r.run(t, r.missed)
	send, leader := r.prepare(t, r.send), c.nodes[onLeader].Registry()
	applied := leader.Status().Applied
	var resp atomic.Pointer[fixture.Response]
	go func() { resp.Store(new(send())) }()
	testwait.Eventually(t, "the request is answered or waits", func() bool {
		return resp.Load() != nil || c.nodes[onFollower].CatchingUp() > 0 || leader.Status().Applied > applied
	})
	release()
	testwait.Eventually(t, "the request is answered", func() bool { return resp.Load() != nil })
	r.check(t, r.send, *resp.Load())
	r.run(t, r.then)
}

// checkWithoutQuorum stops the leader while the follower lacks the changes of all cases.
func (c *laggingCluster) checkWithoutQuorum(t *testing.T) {
	t.Helper()
	var runs []*staleRun
	for i, tc := range staleCases() {
		if tc.send.at == onFollower {
			runs = append(runs, c.newRun(i, tc))
		}
	}
	for _, r := range runs {
		r.run(t, r.before)
	}
	c.hold(t)
	for _, r := range runs {
		r.run(t, r.missed)
	}
	if err := c.nodes[onLeader].Stop(); err != nil {
		t.Fatal(err)
	}
	follower := c.nodes[onFollower]
	var requests sync.WaitGroup
	for _, r := range runs {
		send, want := r.prepare(t, r.send), cmp.Or(r.alone, http.StatusServiceUnavailable)
		requests.Go(func() {
			if resp := send(); resp.StatusCode != want {
				t.Errorf("%s %s: got %d %s, want %d", r.route, r.name, resp.StatusCode, resp.Body, want)
			}
		})
	}
	requests.Wait()
	for _, r := range runs {
		r.run(t, r.thenAlone)
	}

	operator := fixture.Mint(t, fixture.ClaimsWith("operator", "*", fixture.AllGrants...))
	for _, route := range registryFree {
		method, path, _ := strings.Cut(fixture.RouteParam.ReplaceAllString(route, "none"), " ")
		if resp := follower.DoJSON(t, method, path, operator, "{}"); fixture.ProblemName(t, resp) == "registry-unavailable" {
			t.Errorf("%s needs a quorum", route)
		}
	}
	if resp := follower.Do(t, "DELETE", "/v1/rooms/none", nil, ""); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("without a token: got %d %s, want 401 before any request to the leader", resp.StatusCode, resp.Body)
	}
}

// A client gives up after a 401, but tries another node after a 503.
func TestIsolatedNodeDoesNotRejectNewCredentials(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t))
		here, there := fixture.Room{T: t, Node: nodes[0]}, fixture.Room{T: t, Node: nodes[1]}
		time.Sleep(time.Minute) // both have the signing key
		heal := sim.Network(t).Partition(nodes[1].Host())
		nodes[0].CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		here.Set(`{"hls":true}`)
		token := here.Guest("ann")
		there.Offer("registry-unavailable", "/whep/demo", token)
		there.Call("registry-unavailable", "GET", fixture.HLSIndex+fixture.HLSKey(here, token, ""), "", "")
		there.Offer("invalid-token", "/whep/demo", "not-a-token")
		heal()
		time.Sleep(10 * time.Second)
		there.Offer("", "/whep/demo", token)
	})
}

// A standard player gives up if it is told that the room is not live.
func TestStaleNodeFindsARoomThatHasJustGoneLive(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"WHEP", "HLS"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				c := startLaggingCluster(t)
				leader, follower := c.nodes[onLeader], c.nodes[onFollower]
				token := fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish, auth.Subscribe))
				leader.CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
				release := c.hold(t)
				fixture.HLSPublish(t, leader, "demo", token, fixture.HLSVideo())
				time.AfterFunc(500*time.Millisecond, release)
				if protocol == "HLS" {
					fixture.HLSGet(t, follower, "", fixture.HLSIndex, "Authorization", "Bearer "+token)
				} else {
					fixture.Room{T: t, Node: follower}.Offer("", "/whep/demo", token)
				}
			})
		})
	}
}
