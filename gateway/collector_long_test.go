//go:build long

package gateway_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/calls"
	"github.com/sluicemedia/sluice/internal/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// analyticsTap holds the analytics events of several nodes.
type analyticsTap struct {
	mu     sync.Mutex
	events []schema.Event
}

func (a *analyticsTap) receive(e schema.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = append(a.events, e)
}

// of returns the events of a type, or all for "".
func (a *analyticsTap) of(t schema.Type) []schema.Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.events), func(e schema.Event) bool { return t != "" && e.Type != t })
}

func (a *analyticsTap) await(t *testing.T, kind schema.Type, n int) []schema.Event {
	t.Helper()
	testwait.Eventually(t, fmt.Sprint(n, " events ", kind), func() bool { return len(a.of(kind)) >= n })
	return a.of(kind)
}

// startTappedNodes starts a cluster and collects its analytics events.
func startTappedNodes(t *testing.T, count int, options ...func(*gateway.Config)) ([]node, *analyticsTap) {
	t.Helper()
	nodes, tap := make([]node, count), &analyticsTap{}
	for i := range nodes {
		cfg := loopbackConfig(t)
		cfg.Node, cfg.Cluster, cfg.Open, cfg.DrainDeadline = fmt.Sprint("n", i+1), "127.0.0.1:0", true, 300*time.Millisecond
		if i == 0 {
			cfg.BootstrapExpect = 1
		} else {
			cfg.Join = []string{nodes[0].ClusterAddress()}
		}
		for _, o := range options {
			o(&cfg)
		}
		nodes[i] = asNode(gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(t.Output(), nil)), func(g *gateway.Gateway) { inspect.Of(g).TapAnalytics(tap.receive) }))
	}
	for _, n := range nodes {
		n.WaitReady(t)
	}
	return nodes, tap
}

type userAgentTransport struct {
	agent string
	next  http.RoundTripper
}

func (u userAgentTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("User-Agent", u.agent)
	return u.next.RoundTrip(r)
}

// TestAnalyticsEventsOfACluster uses a room through both nodes. Each fact must be exported
// once, and no address, credential, identity or message at all.
func TestAnalyticsEventsOfACluster(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		countries := filepath.Join(t.TempDir(), "countries.mmdb")
		writeFile(t, countries, loopbackCountry(t, "SE"))
		nodes, tap := startTappedNodes(t, 2, withKeys(t), func(c *gateway.Config) { c.AnalyticsCountries, c.Relay = countries, "never" })
		owner, proxy, vp8 := nodes[0], nodes[1], codecNamed(t, "VP8")
		token := mint(t, claimsWith("alice@example.org", "*", auth.Publish, auth.Subscribe))
		way := func(n node, agent string) gatewaytest.Way {
			return gatewaytest.Way{Token: token, HTTP: &http.Client{Transport: userAgentTransport{agent, n.Client.Transport}}}
		}
		admin := callUser{t, proxy, mint(t, claimsWith("alice@example.org", "*", auth.All))}
		gatewaytest.PublishBy(t, owner.URL(), "room/alice-camera", 30, way(owner, "Lavf/62.3"), vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			info, err := owner.Rooms().Info("room")
			return err == nil && info.Live
		})
		viewer, last := gatewaytest.ViewBy(t, proxy.URL(), "room", way(proxy, "VLC/3.0 (127.0.0.1)"), vp8), -1
		recording := decode[struct{ ID string }](t, admin.request("", "POST", "/v1/rooms/room/recordings", ""))
		admin.request("", "POST", "/v1/rooms/room/messages", `{"kind":"chat","text":"a private word"}`)
		followFrames(t, viewer, &last, 1)
		secrets := append(owner.SessionIDs("viewer"), owner.SessionIDs("publisher")...)
		admin.request("", "POST", "/v1/recordings/"+recording.ID+"/stop", "")
		viewer.Close(t)
		tap.await(t, "recording.ready", 1)
		admin.request("", "DELETE", "/v1/rooms/room", "")
		summaries := tap.await(t, schema.SessionSummary, 2)
		caller := proxy.user(t, "alice@example.org")
		caller.place(`{"to":["bob"],"data":{"note":"a private word"}}`, calls.Unavailable)
		tap.await(t, schema.RoomEnded, 1)
		if err := errors.Join(proxy.Stop(), owner.Stop()); err != nil {
			t.Fatal(err)
		}

		for kind, want := range map[schema.Type]int{
			schema.SessionStarted: 2, schema.SessionSummary: 2, schema.RoomEnded: 1, "call.unavailable": 1,
			"recording.started": 1, "recording.stopped": 1, "recording.ready": 1,
		} {
			if got := tap.of(kind); len(got) != want {
				t.Fatalf("got %+v, want %d of %s", got, want, kind)
			}
		}
		identity := tap.of("call.unavailable")[0].Identity // hashed by the other node
		for _, e := range summaries {
			client := map[string]string{schema.Publisher: "ffmpeg", schema.Viewer: "vlc"}[e.Role]
			if e.Node != "n1" || e.Client != client || e.Country != "SE" || e.Transport != "udp" || e.Identity != identity || identity == "" ||
				e.Bytes == 0 || e.DurationMS == 0 || e.Dropped {
				t.Errorf("got %+v, want a session of %s from SE with the identity %s", e, client, identity)
			}
		}
		text, err := json.Marshal(tap.of(""))
		if err != nil {
			t.Fatal(err)
		}
		for _, secret := range append(secrets, "127.0.0", token, caller.token, admin.token, "alice", "bob", "private") {
			if strings.Contains(string(text), secret) {
				t.Errorf("the events contain %q: %s", secret, text)
			}
		}
	})
}

func postReport(t *testing.T, n node, path, token, report string) {
	t.Helper()
	if got := n.doJSON(t, "POST", path, token, report); got.StatusCode != http.StatusOK {
		t.Fatalf("POST %s: got %d %s", path, got.StatusCode, got.Body)
	}
}

func TestAnalyticsHashSurvivesARestart(t *testing.T) {
	t.Parallel()
	cfg, tap := loopbackConfig(t), &analyticsTap{}
	withKeys(t)(&cfg)
	hlsWithoutFFmpeg(&cfg)
	for i := range 2 {
		n := asNode(gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(t.Output(), nil)), func(g *gateway.Gateway) { inspect.Of(g).TapAnalytics(tap.receive) }))
		n.WaitReady(t)
		if i == 0 {
			n.createRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
		}
		postReport(t, n, "/v1/rooms/demo/hls/stats", mint(t, claimsWith("ann", "demo", auth.Subscribe)), `{"player":"0123456789abcdef","publication":"bob"}`)
		tap.await(t, schema.SessionStarted, i+1)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if got := tap.of(schema.SessionStarted); len(got[0].Identity) != 32 || got[1].Identity != got[0].Identity || got[0].Publication != "" {
		t.Errorf("got %+v, want the same hash twice, and no publication", got)
	}
}

func TestAnalyticsHasEachLayerChange(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, tap := startTappedNodes(t, 1)
		n := nodes[0]
		gatewaytest.PublishLayers(t, n.LocalURL(), "sim", testLayers()...)
		waitLive(t, n.LocalURL(), "sim")
		v := viewLayers(t, n, "sim")
		v.waitFrames(1, 30)
		before := len(tap.of(schema.LayerChanged)) // the best layer may have started after the viewer
		for _, layer := range []int{2, 1, 0, 1} {  // as fast as keyframes allow
			v.selectLayer(n, `{"rid":"`+"abc"[layer:layer+1]+`"}`)
			v.waitFrames(layer, 1)
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range tap.of(schema.LayerChanged)[before:] {
			got = append(got, e.Before+">"+e.After+" "+e.Cause)
		}
		if want := []string{"b>c selected", "c>b selected", "b>a selected", "a>b selected"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// TestReportsAndQualityThroughAnotherNode sends the reports of WHEP and of a direct call to a
// node that has neither. The WHEP viewer never connects.
func TestReportsAndQualityThroughAnotherNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		countries := filepath.Join(t.TempDir(), "countries.mmdb")
		writeFile(t, countries, loopbackCountry(t, "SE"))
		nodes, tap := startTappedNodes(t, 2, func(c *gateway.Config) { c.AnalyticsCountries, c.Relay = countries, "never" })
		nodes[0].createRoom(t, "", `{"name":"demo","direct":"auto"}`)
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, codecNamed(t, "VP8"))
		waitLive(t, nodes[0].LocalURL(), "demo")
		owner := tap.await(t, schema.SessionStarted, 1)[0].Node
		home, other := nodes[0], nodes[1]
		if owner == "n2" {
			home, other = other, home
		}

		viewer, _ := home.post(t, "/whep/demo", "", offerOf(t, "audio", "video"))
		postReport(t, other, viewer+"/stats", "", `{"first_frame_ms":300,"played_ms":1000}`)
		openRoomTab(t, other, "", tabQuery("ann"))
		postReport(t, other, "/v1/rooms/demo/direct/stats"+tabQuery("ann"), "", `{"player":"0123456789abcdef","played_ms":700,"final":true}`)
		if e := tap.await(t, schema.QualityChanged, 1)[0]; e.Role != schema.Viewer || e.Before != "ok" || e.After != "no-ice" || e.Cause != "no-ice" {
			t.Errorf("got %+v, want the viewer's problem no-ice", e)
		}
		other.do(t, "DELETE", viewer, nil, "")

		for _, e := range tap.await(t, schema.SessionSummary, 2) {
			if want := map[string]int64{schema.WebRTC: 1000, schema.Direct: 700}[e.Protocol]; e.PlayedMS != want || e.Node != owner || e.Country != "SE" {
				t.Errorf("got %+v, want %d ms from SE on %s", e, want, owner)
			}
		}
		if text, _ := json.Marshal(tap.of("")); strings.Contains(string(text), "0123456789abcdef") {
			t.Errorf("the events contain the player's or the participant's secret: %s", text)
		}
	})
}
