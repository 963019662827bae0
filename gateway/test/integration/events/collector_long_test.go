//go:build e2e && long

package events_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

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
		fixture.WriteFile(t, countries, fixture.LoopbackCountry(t, "SE"))
		nodes, tap := fixture.StartTappedNodes(t, 2, fixture.WithKeys(t), func(c *gateway.Config) { c.AnalyticsCountries, c.Relay = countries, "never" })
		owner, proxy, vp8 := nodes[0], nodes[1], fixture.CodecNamed(t, "VP8")
		token := fixture.Mint(t, fixture.ClaimsWith("alice@example.org", "*", auth.Publish, auth.Subscribe))
		way := func(n fixture.Node, agent string) gatewaytest.Way {
			return gatewaytest.Way{Token: token, HTTP: &http.Client{Transport: userAgentTransport{agent, n.Client.Transport}}}
		}
		admin := fixture.CallUser{T: t, Node: proxy, Token: fixture.Mint(t, fixture.ClaimsWith("alice@example.org", "*", auth.All))}
		gatewaytest.PublishBy(t, owner.URL(), "room/alice-camera", 30, way(owner, "Lavf/62.3"), vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			info, err := owner.Rooms().Info("room")
			return err == nil && info.Live
		})
		viewer, last := gatewaytest.ViewBy(t, proxy.URL(), "room", way(proxy, "VLC/3.0 (127.0.0.1)"), vp8), -1
		recording := fixture.Decode[struct{ ID string }](t, admin.Request("", "POST", "/v1/rooms/room/recordings", ""))
		admin.Request("", "POST", "/v1/rooms/room/messages", `{"kind":"chat","text":"a private word"}`)
		fixture.FollowFrames(t, viewer, &last, 1)
		secrets := append(owner.SessionIDs("viewer"), owner.SessionIDs("publisher")...)
		admin.Request("", "POST", "/v1/recordings/"+recording.ID+"/stop", "")
		viewer.Close(t)
		tap.Await(t, "recording.ready", 1)
		admin.Request("", "DELETE", "/v1/rooms/room", "")
		summaries := tap.Await(t, schema.SessionSummary, 2)
		caller := proxy.User(t, "alice@example.org")
		caller.Place(`{"to":["bob"],"data":{"note":"a private word"}}`, calls.Unavailable)
		tap.Await(t, schema.RoomEnded, 1)
		if err := errors.Join(proxy.Stop(), owner.Stop()); err != nil {
			t.Fatal(err)
		}

		for kind, want := range map[schema.Type]int{
			schema.SessionStarted: 2, schema.SessionSummary: 2, schema.RoomEnded: 1, "call.unavailable": 1,
			"recording.started": 1, "recording.stopped": 1, "recording.ready": 1,
		} {
			if got := tap.Of(kind); len(got) != want {
				t.Fatalf("got %+v, want %d of %s", got, want, kind)
			}
		}
		identity := tap.Of("call.unavailable")[0].Identity // hashed by the other node
		for _, e := range summaries {
			client := map[string]string{schema.Publisher: "ffmpeg", schema.Viewer: "vlc"}[e.Role]
			if e.Node != "n1" || e.Client != client || e.Country != "SE" || e.Transport != "udp" || e.Identity != identity || identity == "" ||
				e.Bytes == 0 || e.DurationMS == 0 || e.Dropped {
				t.Errorf("got %+v, want a session of %s from SE with the identity %s", e, client, identity)
			}
		}
		text, err := json.Marshal(tap.Of(""))
		if err != nil {
			t.Fatal(err)
		}
		for _, secret := range append(secrets, "127.0.0", token, caller.Token, admin.Token, "alice", "bob", "private") {
			if strings.Contains(string(text), secret) {
				t.Errorf("the events contain %q: %s", secret, text)
			}
		}
	})
}

func postReport(t *testing.T, n fixture.Node, path, token, report string) {
	t.Helper()
	if got := n.DoJSON(t, "POST", path, token, report); got.StatusCode != http.StatusOK {
		t.Fatalf("POST %s: got %d %s", path, got.StatusCode, got.Body)
	}
}

func TestAnalyticsHashSurvivesARestart(t *testing.T) {
	t.Parallel()
	cfg, tap := fixture.LoopbackConfig(t), &fixture.AnalyticsTap{}
	fixture.WithKeys(t)(&cfg)
	fixture.HLSWithoutFFmpeg(&cfg)
	for i := range 2 {
		n := fixture.AsNode(gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(testlog.Output(t), nil)), func(g *gateway.Gateway) { inspect.Of(g).TapAnalytics(tap.Receive) }))
		n.WaitReady(t)
		if i == 0 {
			n.CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
		}
		postReport(t, n, "/v1/rooms/demo/hls/stats", fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe)), `{"player":"0123456789abcdef","publication":"bob"}`)
		tap.Await(t, schema.SessionStarted, i+1)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if got := tap.Of(schema.SessionStarted); len(got[0].Identity) != 32 || got[1].Identity != got[0].Identity || got[0].Publication != "" {
		t.Errorf("got %+v, want the same hash twice, and no publication", got)
	}
}

func TestAnalyticsHasEachLayerChange(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, tap := fixture.StartTappedNodes(t, 1)
		n := nodes[0]
		gatewaytest.PublishLayers(t, n.LocalURL(), "sim", fixture.Layers()...)
		fixture.WaitLive(t, n.LocalURL(), "sim")
		v := fixture.ViewLayers(t, n, "sim")
		v.WaitFrames(1, 30)
		before := len(tap.Of(schema.LayerChanged)) // the best layer may have started after the viewer
		for _, layer := range []int{2, 1, 0, 1} {  // as fast as keyframes allow
			v.SelectLayer(n, `{"rid":"`+"abc"[layer:layer+1]+`"}`)
			v.WaitFrames(layer, 1)
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range tap.Of(schema.LayerChanged)[before:] {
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
		fixture.WriteFile(t, countries, fixture.LoopbackCountry(t, "SE"))
		nodes, tap := fixture.StartTappedNodes(t, 2, func(c *gateway.Config) { c.AnalyticsCountries, c.Relay = countries, "never" })
		nodes[0].CreateRoom(t, "", `{"name":"demo","direct":"auto"}`)
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, fixture.CodecNamed(t, "VP8"))
		fixture.WaitLive(t, nodes[0].LocalURL(), "demo")
		owner := tap.Await(t, schema.SessionStarted, 1)[0].Node
		home, other := nodes[0], nodes[1]
		if owner == "n2" {
			home, other = other, home
		}

		viewer, _ := home.Post(t, "/whep/demo", "", fixture.OfferOf(t, "audio", "video"))
		postReport(t, other, viewer+"/stats", "", `{"first_frame_ms":300,"played_ms":1000}`)
		fixture.OpenRoomTab(t, other, "", fixture.TabQuery("ann"))
		postReport(t, other, "/v1/rooms/demo/direct/stats"+fixture.TabQuery("ann"), "", `{"player":"0123456789abcdef","played_ms":700,"final":true}`)
		if e := tap.Await(t, schema.QualityChanged, 1)[0]; e.Role != schema.Viewer || e.Before != "ok" || e.After != "no-ice" || e.Cause != "no-ice" {
			t.Errorf("got %+v, want the viewer's problem no-ice", e)
		}
		other.Do(t, "DELETE", viewer, nil, "")

		for _, e := range tap.Await(t, schema.SessionSummary, 2) {
			if want := map[string]int64{schema.WebRTC: 1000, schema.Direct: 700}[e.Protocol]; e.PlayedMS != want || e.Node != owner || e.Country != "SE" {
				t.Errorf("got %+v, want %d ms from SE on %s", e, want, owner)
			}
		}
		if text, _ := json.Marshal(tap.Of("")); strings.Contains(string(text), "0123456789abcdef") {
			t.Errorf("the events contain the player's or the participant's secret: %s", text)
		}
	})
}
