//go:build e2e

package rewind_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func onlyFirstVotes(c *gateway.Config) { c.ClusterVoters = []string{"n1"} }

// wantUnreachable compares the list's field with a JSON array.
func wantUnreachable(t *testing.T, n fixture.Node, want string) {
	t.Helper()
	if list := fixture.HLSGet(t, n, "", fixture.DVRList).Body; !strings.Contains(list, `"unreachable":`+want) {
		t.Errorf("got %s, want %s unreachable", list, want)
	}
}

// TestForgottenNodeStaysUnreachable loses two nodes without a vote, of which one holds video.
func TestForgottenNodeStaysUnreachable(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"expiry", "removal"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				nodes := fixture.StartNodes(t, 3, fixture.WithDVR, onlyFirstVotes)
				n := nodes[0]
				n.CreateRoom(t, "", `{"name":"demo","hls":true,"dvr":{"keep":600}}`)
				p := fixture.HLSPublish(t, nodes[1], "demo", "", fixture.HLSVideo())
				time.Sleep(10 * time.Second)
				lost := fixture.DVRSpans(t, n)[0]
				p.Close()
				defer nodes[1].Host().Freeze()()
				defer nodes[2].Host().Freeze()()
				time.Sleep(4 * time.Minute)
				if members := n.Registry().Members(); len(members) != 1 {
					t.Fatalf("got the members %v, want the others forgotten", members)
				}
				wantUnreachable(t, n, `["n2"]`)
				fixture.HLSGet(t, n, "node-unreachable", fixture.DVRClip+lost.Query())

				// The node can have nothing of the last minute.
				p = fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
				time.Sleep(10 * time.Second)
				p.Close()
				fixture.HLSGet(t, n, "", fixture.DVRClip+"?from=1m&to=now")

				if ending == "expiry" {
					time.Sleep(9 * time.Minute)
				} else {
					fixture.Room{T: t, Node: n}.Call("", http.MethodDelete, "/v1/nodes/n2", "", "")
					time.Sleep(2 * time.Second)
				}
				wantUnreachable(t, n, "[]")
			})
		})
	}
}
