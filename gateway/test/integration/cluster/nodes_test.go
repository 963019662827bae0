package cluster_test

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/pion/webrtc/v4"

	registry "github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestRoomOfAnotherNode uses a room's events and control API through nodes that do not
// own it.
func TestRoomOfAnotherNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3)
		a, b, c := nodes[0], nodes[1], nodes[2]
		a.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))

		stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), c.LocalURL()+"/v1/rooms/demo/events")
		stream.RoomEvent(t, events.Snapshot)
		ctx, cancel := context.WithTimeout(t.Context(), fixture.WaitTimeout)
		defer cancel()
		conn, resp, err := websocket.Dial(ctx, b.LocalURL()+"/v1/rooms/demo/events", &websocket.DialOptions{HTTPClient: sim.Client(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.CloseNow() }() // it may have ended
		if got := resp.Header.Values("Access-Control-Allow-Origin"); len(got) != 1 {
			t.Errorf("got %d Access-Control-Allow-Origin headers, want 1", len(got))
		}
		if err := conn.Write(ctx, websocket.MessageText, []byte(`{"type":"message","text":"hello"}`)); err != nil {
			t.Fatal(err)
		}
		if e := stream.RoomEvent(t, events.MessageSent); !strings.Contains(string(e.Data), "hello") {
			t.Errorf("got %s, want the message", e.Data)
		}
		for seen := ""; !strings.Contains(seen, `"ack"`); {
			_, text, err := conn.Read(ctx)
			if err != nil {
				t.Fatal(err)
			}
			seen += string(text)
		}

		var sessions struct{ Items []struct{ ID, Node string } }
		c.Get(t, "/v1/rooms/demo/sessions", &sessions)
		if len(sessions.Items) != 1 || sessions.Items[0].Node != "n1" {
			t.Fatalf("got %+v, want the publisher at n1", sessions)
		}
		var rooms struct {
			Items []struct {
				Name         string
				Publications int
			}
			Unreachable []string
		}
		b.Get(t, "/v1/rooms", &rooms)
		if len(rooms.Items) != 1 || rooms.Items[0].Name != "demo" || len(rooms.Unreachable) > 0 {
			t.Errorf("got %+v, want the room of another node", rooms)
		}
		path := "/v1/rooms/demo/sessions/" + sessions.Items[0].ID
		if resp := b.Do(t, "GET", path, nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("the session by its id: got %d %s", resp.StatusCode, resp.Body)
		}
		if resp := c.Do(t, "DELETE", path, nil, ""); resp.StatusCode != http.StatusNoContent {
			t.Errorf("kick: got %d %s", resp.StatusCode, resp.Body)
		}
		if left := len(a.Sessions().List()); left != 0 {
			t.Errorf("%d sessions are left", left)
		}
	})
}

// TestNodesAPI inspects, drains and removes nodes through other nodes.
func TestNodesAPI(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3)
		a, b, c := nodes[0], nodes[1], nodes[2]
		var cluster struct {
			Leader string
			Quorum bool
			Voters []string
		}
		testwait.Eventually(t, "the leader and the voters are known", func() bool {
			b.Get(t, "/v1/cluster", &cluster)
			return cluster.Leader != "" && cluster.Quorum && len(cluster.Voters) > 0
		})
		type item struct {
			ID, State string
			Heard     bool
		}
		testwait.Eventually(t, "all nodes have reported their state", func() bool {
			var list struct{ Items []item }
			c.Get(t, "/v1/nodes", &list)
			reported := 0
			for _, n := range list.Items {
				if n.Heard && n.State == "up" {
					reported++
				}
			}
			return reported == 3
		})
		a.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		var placed struct {
			Owner string
			Epoch int
		}
		testwait.Eventually(t, "another node knows the room's owner", func() bool {
			return b.Do(t, "GET", "/v1/rooms/demo/placement", nil, "").StatusCode == http.StatusOK
		})
		b.Get(t, "/v1/rooms/demo/placement", &placed)
		if placed.Owner != "n1" || placed.Epoch == 0 {
			t.Errorf("got %+v, want n1", placed)
		}
		json := []string{"Content-Type", "application/json"}
		if resp := c.Do(t, "POST", "/v1/rooms/demo/move", json, `{"to":"n2","epoch":1}`); resp.StatusCode != http.StatusConflict {
			t.Errorf("a move of another epoch: got %d %s, want 409", resp.StatusCode, resp.Body)
		}
		if resp := c.Do(t, "POST", "/v1/rooms/demo/move", json, `{"to":"n2"}`); resp.StatusCode != http.StatusOK || !strings.Contains(resp.Body, `"n2"`) {
			t.Errorf("a move: got %d %s", resp.StatusCode, resp.Body)
		}
		if resp := b.Do(t, "POST", "/v1/nodes/n3/drain", json, `{"deadline":"10s"}`); resp.StatusCode != http.StatusAccepted || !strings.HasSuffix(resp.Header.Get("Location"), "/v1/nodes/n3/drain") {
			t.Errorf("a drain: got %d %s %v", resp.StatusCode, resp.Body, resp.Header)
		}
		watched := fixture.OpenStream(t, fixture.HTTP1.Client(t), a.LocalURL()+"/v1/nodes/n3/drain?watch=1")
		if e := watched.Next(t); e.Kind != "drain" || !strings.Contains(e.Data, `"phase"`) {
			t.Errorf("watching the drain: got %+v", e)
		}
		testwait.Eventually(t, "another node sees the drain", func() bool {
			var n item
			a.Get(t, "/v1/nodes/n3", &n)
			return n.State == "draining"
		})
		if c.Ready(t) {
			t.Error("a node that drains is ready")
		}
		if resp := a.Do(t, "POST", "/v1/cluster/transfer", json, `{"to":"n3"}`); resp.StatusCode != http.StatusUnprocessableEntity {
			t.Errorf("leadership for a node that drains: got %d %s, want 422", resp.StatusCode, resp.Body)
		}
		session, _ := c.Post(t, "/whip/other", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if strings.HasPrefix(session, "/s/n3.") {
			t.Errorf("a node that drains took a new room")
		}
		if resp := a.Do(t, "POST", "/v1/nodes/n3/undrain", nil, ""); resp.StatusCode != http.StatusOK {
			t.Errorf("undrain: got %d %s", resp.StatusCode, resp.Body)
		}
		if !c.Ready(t) {
			t.Error("a node that no longer drains is not ready")
		}
		for path, want := range map[string]int{"/v1/nodes/n2": http.StatusConflict, "/v1/nodes/n9": http.StatusNotFound} {
			if resp := a.Do(t, "DELETE", path, nil, ""); resp.StatusCode != want {
				t.Errorf("DELETE %s: got %d %s, want %d", path, resp.StatusCode, resp.Body, want)
			}
		}
	})
}

// TestLeadershipMoves transfers leadership to each node in turn, always through the
// first node.
func TestLeadershipMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3)
		var cluster struct {
			Leader string
			Voters []string
		}
		testwait.Eventually(t, "all nodes vote", func() bool {
			nodes[0].Get(t, "/v1/cluster", &cluster)
			return len(cluster.Voters) == 3
		})
		json := []string{"Content-Type", "application/json"}
		if resp := nodes[1].Do(t, "POST", "/v1/cluster/transfer", json, `{"to":"n9"}`); resp.StatusCode != http.StatusUnprocessableEntity {
			t.Errorf("to an unknown node: got %d %s", resp.StatusCode, resp.Body)
		}
		for _, to := range []string{"n2", "n3", "n1"} {
			resp := nodes[0].Do(t, "POST", "/v1/cluster/transfer", json, `{"to":"`+to+`"}`)
			if resp.StatusCode != http.StatusOK || !strings.Contains(resp.Body, `"leader":"`+to+`"`) || !strings.Contains(resp.Body, `"quorum":true`) {
				t.Fatalf("to %s: got %d %s", to, resp.StatusCode, resp.Body)
			}
			testwait.Eventually(t, to+" leads", func() bool {
				nodes[2].Get(t, "/v1/cluster", &cluster)
				return cluster.Leader == to
			})
		}
	})
}

// TestPlacementOnALoneNode checks that a standalone node reports itself as the owner of
// its rooms.
func TestPlacementOnALoneNode(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	if resp := n.Do(t, "GET", "/v1/rooms/demo/placement", nil, ""); resp.StatusCode != http.StatusNotFound {
		t.Errorf("without a room: got %d %s, want 404", resp.StatusCode, resp.Body)
	}
	n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	var placed struct{ Owner string }
	n.Get(t, "/v1/rooms/demo/placement", &placed)
	if placed.Owner != n.Name() {
		t.Errorf("got %q, want %s", placed.Owner, n.Name())
	}
}

// TestBackup restores a node from a snapshot taken through the API.
func TestBackup(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	if resp := n.Do(t, "POST", "/v1/rooms", []string{"Content-Type", "application/json"}, `{"name":"kept"}`); resp.StatusCode != http.StatusCreated {
		t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
	}
	resp := n.Do(t, "GET", "/v1/cluster/snapshot", nil, "")
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
	}
	dir := t.TempDir()
	if _, err := registry.RestoreBackup(filepath.Join(dir, "registry"), strings.NewReader(resp.Body)); err != nil {
		t.Fatal(err)
	}
	again := fixture.Start(t, func(c *gateway.Config) { c.Data = dir })
	if resp := again.Do(t, "GET", "/v1/rooms/kept", nil, ""); resp.StatusCode != http.StatusOK {
		t.Errorf("the room of the backup: got %d %s", resp.StatusCode, resp.Body)
	}
}

// TestSessionsOfLostNodes checks the responses for sessions whose node no longer
// exists.
func TestSessionsOfLostNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.StartNodes(t, 2)[0]
		lost := "/s/n9." + strings.Repeat("a", 52)
		for _, tc := range []struct {
			method, path string
			want         int
		}{
			{"DELETE", lost, http.StatusOK},
			{"PATCH", lost, http.StatusNotFound},
			{"GET", lost + "/events/x", http.StatusNoContent},
			{"GET", lost, http.StatusNotFound},
			{"DELETE", "/s/n9.abc", http.StatusNotFound},
			{"DELETE", "/s/whatever", http.StatusNotFound},
		} {
			if resp := n.Do(t, tc.method, tc.path, []string{"Content-Type", "application/trickle-ice-sdpfrag"}, ""); resp.StatusCode != tc.want {
				t.Errorf("%s %s: got %d %s, want %d", tc.method, tc.path, resp.StatusCode, resp.Body, tc.want)
			}
		}
	})
}
