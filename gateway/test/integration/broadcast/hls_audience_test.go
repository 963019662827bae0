//go:build e2e

package broadcast_test

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const rehearsalMark = "REHEARSAL"

// rehearsal publishes marked video to the room "demo".
type rehearsal struct{ over, noKeyframes atomic.Bool }

func startRehearsal(t *testing.T, n fixture.Node, token string) *rehearsal {
	t.Helper()
	r, video := new(rehearsal), fixture.HLSVideo()
	video.Edit = func(_ time.Duration, f *recordingtest.Frame) {
		if !r.over.Load() {
			f.Data = slices.Concat(f.Data, []byte(rehearsalMark))
		} else if r.noKeyframes.Load() && f.N == 0 {
			f.Data = video.Clip.Frames[1]
		}
	}
	fixture.HLSPublish(t, n, "demo", token, video)
	return r
}

// end calls open once the node has all marked frames, and the last keyframe is among them.
// It returns the paths of the rehearsal's media, which n has cached.
func (r *rehearsal) end(t *testing.T, n fixture.Node, p fixture.HLSPlaylist, open func()) []string {
	t.Helper()
	files := []string{p.Init, p.Segments[len(p.Segments)-1]}
	fixture.HLSGet(t, n, "", files[0])
	if !strings.Contains(fixture.HLSGet(t, n, "", files[1]).Body, rehearsalMark) {
		t.Fatal("the private stream has no marked frame")
	}
	r.noKeyframes.Store(true)
	r.over.Store(true)
	for strings.Contains(fixture.HLSGet(t, n, "", p.Hint).Body, rehearsalMark) {
		p = fixture.HLSParse(p.Path, fixture.HLSGet(t, n, "", p.Next()).Body)
	}
	open()
	r.noKeyframes.Store(false)
	return files
}

// hlsWantNoRehearsal plays without a token, and returns the playlist.
func hlsWantNoRehearsal(t *testing.T, n fixture.Node, private fixture.HLSPlaylist) fixture.HLSPlaylist {
	t.Helper()
	p := fixture.HLSOpen(t, n)
	if path.Dir(p.Path) == path.Dir(private.Path) {
		t.Errorf("%s continues the private generation", n.Name())
	}
	hlsWantUnmarked(t, n, p)
	return p
}

func hlsWantUnmarked(t *testing.T, n fixture.Node, p fixture.HLSPlaylist) {
	t.Helper()
	for _, file := range slices.Concat(p.Segments, p.Parts) {
		if strings.Contains(n.Do(t, http.MethodGet, file, nil, "").Body, rehearsalMark) {
			t.Fatalf("%s lists %s, which has a frame of the private room", n.Name(), file)
		}
	}
}

// TestHLSAudienceChange opens and closes a room by each setting, and plays it on every node.
func TestHLSAudienceChange(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes         int
		closed, open  string
		noCredentials bool // the node has no authentication
	}{
		"public":       {nodes: 3, closed: `"public":false`, open: `"public":true`},
		"lock":         {nodes: 1, closed: `"public":true,"locked":true`, open: `"locked":false`},
		"waiting room": {nodes: 1, closed: `"public":true,"waiting_room":true`, open: `"waiting_room":false`},
		"password":     {nodes: 1, closed: `"password":"pw-123456"`, open: `"password":null`, noCredentials: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				options := []func(*gateway.Config){fixture.HLSWithoutFFmpeg}
				var admin, token string
				if !c.noCredentials {
					options = append(options, fixture.WithKeys(t))
					admin, token = "all-admin-key", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish, auth.Subscribe, auth.Moderate))
				}
				var nodes []fixture.Node
				if c.nodes > 1 {
					nodes = fixture.StartNodes(t, c.nodes, options...)
				} else {
					nodes = []fixture.Node{fixture.Start(t, options...)}
				}
				owner, edge := nodes[0], nodes[len(nodes)-1]
				set := func(fields string) {
					fixture.Room{T: t, Node: edge}.Call("", http.MethodPatch, "/v1/rooms/demo", admin, "{"+fields+"}")
					for _, n := range nodes {
						hlsAwaitSettings(t, n, edge)
					}
				}
				owner.CreateRoom(t, admin, `{"name":"demo","hls":true,`+c.closed+`}`)
				encoder := token
				if c.noCredentials {
					b := fixture.Room{T: t, Node: owner}
					token = b.Guest("viewer")
					encoder = b.StreamKey().Secret // it outlasts the password
				}
				r := startRehearsal(t, owner, encoder)
				hlsAwaitOwner(t, nodes)
				private := fixture.HLSOpen(t, edge, fixture.BearerOf(token)...)
				files := r.end(t, edge, private, func() { set(c.open) })

				var p fixture.HLSPlaylist
				for _, n := range nodes {
					p = hlsWantNoRehearsal(t, n, private)
					for _, file := range files {
						fixture.HLSGet(t, n, "not-found", file)
					}
				}

				// A reload that waits while the room closes gets nothing from after the change.
				waiting := make(chan fixture.Response, 1)
				go func() { waiting <- edge.Do(t, http.MethodGet, p.Reload(p.MSN+1, 0), nil, "") }()
				gatewaytest.Eventually(t, "the reload waits", func() bool {
					return len(waiting) > 0 || fixture.HLSMetric(edge.Metrics(t), "sluice_hls_waiting") > 0
				})
				set(c.closed)
				r.over.Store(false)
				if a := <-waiting; a.StatusCode == http.StatusOK {
					hlsWantUnmarked(t, edge, fixture.HLSParse(p.Path, a.Body))
				}
				for _, n := range nodes {
					fixture.HLSGet(t, n, "not-found", p.Hint)
					fixture.HLSGet(t, n, "not-found", p.Segments[len(p.Segments)-1])
				}
			})
		})
	}
}

// hlsAwaitSettings waits until a node's copy of the room "demo" is that of another node.
func hlsAwaitSettings(t *testing.T, n, like fixture.Node) {
	t.Helper()
	gatewaytest.Eventually(t, n.Name()+" knows the change", func() bool { return n.RevisionOf("demo") == like.RevisionOf("demo") })
}

func hlsAwaitOwner(t *testing.T, nodes []fixture.Node) {
	t.Helper()
	for _, n := range nodes[1:] {
		gatewaytest.Eventually(t, "the owner is known", func() bool { return n.OwnerOf("demo") == "n1" })
	}
}

// TestHLSPublicRoomsOnOneNode is a rolling restart that adds --public-rooms, and has not
// reached the room's owner.
func TestHLSPublicRoomsOnOneNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.HLSWithoutFFmpeg, fixture.WithKeys(t), func(c *gateway.Config) {
			if c.Node == "n2" {
				c.PublicRooms = []string{"demo"}
			}
		})
		owner, token := nodes[0], fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish, auth.Subscribe))
		owner.CreateRoom(t, "all-admin-key", `{"name":"demo","hls":true}`)
		r := startRehearsal(t, owner, token)
		hlsAwaitOwner(t, nodes)
		private := fixture.HLSOpen(t, owner, fixture.BearerOf(token)...)
		files := r.end(t, owner, private, func() {})
		public := hlsWantNoRehearsal(t, nodes[1], private)
		for _, file := range files {
			fixture.HLSGet(t, nodes[1], "not-found", file)
		}
		// The nodes that require a token share that generation, instead of starting theirs in turn.
		if got := fixture.HLSOpen(t, owner, fixture.BearerOf(token)...); path.Dir(got.Path) != path.Dir(public.Path) {
			t.Errorf("got %s with a token, want the generation of %s", got.Path, public.Path)
		}
	})
}
