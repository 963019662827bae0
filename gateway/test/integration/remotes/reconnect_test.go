//go:build e2e

package remotes_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// longWindow is a reconnect window of which one half outlasts the minute for which an idle room keeps its owner.
var longWindow = testwait.Size(140*time.Second, 10*time.Minute)

// show is a room in a cluster with a reconnect window of longWindow, and the outputs that a test checks.
type show struct {
	t         *testing.T
	nodes     []fixture.Node // the first owns the room at the start, and the last serves the test's requests
	platform  fixture.Node   // zero without a destination
	playlist  string         // "" without a player
	publisher *gatewaytest.ClipPublisher
	left      time.Time // when the publisher last left
}

// startShow publishes to the room. target is the body of its destination, or "".
func startShow(t *testing.T, hasPlayer bool, target func(platform fixture.Node) string) *show {
	t.Helper()
	drains := func(c *gateway.Config) { c.DrainDeadline = 10 * time.Second }
	s := &show{t: t, nodes: fixture.StartNodes(t, 3, fixture.WithDialLoopback, fixture.WithDVR, drains)}
	send(t, s.nodes[0], "POST", "/v1/rooms", fmt.Sprintf(`{"name":"yard","hls":true,"reconnect_window":%.0f}`, longWindow.Seconds()), 201)
	s.publish(s.nodes[0])
	if target != nil {
		s.platform = startPlatform(t)
		send(t, s.nodes[0], "PUT", destination, target(s.platform), 201)
		fixture.WaitLive(t, s.platform.LocalURL(), "live")
	}
	if hasPlayer {
		s.playlist = s.videoPlaylist()
	}
	return s
}

func byRTMP(fixture.Node) string { return toPlatform }

func byWHIP(platform fixture.Node) string { return `{"url":"` + platform.LocalURL() + `/whip/live"}` }

func (s *show) publish(n fixture.Node) {
	s.publisher = gatewaytest.PublishClips(s.t, n.URL()+"/whip/yard", gatewaytest.Way{}, fixture.HLSVideo(), fixture.HLSAudio())
	time.Sleep(2 * time.Second)
}

// videoPlaylist returns the path of the playlist that a new player gets.
func (s *show) videoPlaylist() string {
	return fixture.HLSRenditions("yard", fixture.HLSGet(s.t, s.nodes[2], "", "/hls/yard/index.m3u8").Body)[1]
}

func (s *show) leave() {
	s.publisher.Close()
	s.left = time.Now()
}

// wantRunning checks the outputs, and thereby polls the playlist.
func (s *show) wantRunning(want bool) {
	s.t.Helper()
	if s.playlist != "" {
		a := fixture.HLSGet(s.t, s.nodes[2], "", s.playlist)
		if got := !strings.Contains(a.Body, "#EXT-X-ENDLIST"); got != want {
			s.t.Fatalf("after %v, HLS runs: got %t, want %t", time.Since(s.left), got, want)
		}
		if want && s.videoPlaylist() != s.playlist {
			s.t.Fatalf("after %v: got %s, want the generation of %s", time.Since(s.left), s.videoPlaylist(), s.playlist)
		}
	}
	if s.platform.Node != nil {
		if r := fixture.Decode[remote](s.t, send(s.t, s.nodes[2], "GET", destination, "", 200)); (r.State == "live") != want {
			s.t.Fatalf("after %v, the destination is live: got %+v, want %t", time.Since(s.left), r, want)
		}
	}
}

// wantRunningUntil checks the outputs until a time after the publisher has left.
func (s *show) wantRunningUntil(absence time.Duration) {
	s.t.Helper()
	for time.Since(s.left) < absence {
		time.Sleep(min(20*time.Second, absence-time.Since(s.left)))
		s.wantRunning(true)
	}
}

// wantEndAt requires that the outputs end within a second of a time after the publisher has left.
func (s *show) wantEndAt(absence time.Duration) {
	s.t.Helper()
	s.wantRunningUntil(absence - time.Second)
	time.Sleep(2 * time.Second)
	s.wantRunning(false)
}

// platformSession returns the ID of the platform's only publisher.
func (s *show) platformSession() string {
	s.t.Helper()
	items, _ := fixture.ListPage[struct{ ID, Role string }](s.t, s.platform, "GET", "/v1/rooms/live/sessions")
	if len(items) != 1 || items[0].Role != "publisher" {
		s.t.Fatalf("got the sessions %+v on the platform, want one publisher", items)
	}
	return items[0].ID
}

// wantMediaIn requires that the platform gets video in a session.
func (s *show) wantMediaIn(session string) {
	s.t.Helper()
	if got := s.platformSession(); got != session {
		s.t.Errorf("got the session %s on the platform, want %s to continue", got, session)
	}
	watch(s.t, s.platform, "live").Close(s.t)
}

// Each output is alone, so that it must keep the room's owner by itself.
func TestReconnectWindow(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]func(fixture.Node) string{"hls": nil, "rtmp": byRTMP, "whip": byWHIP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				s := startShow(t, target == nil, target)
				var session string
				if target != nil {
					session = s.platformSession()
				}
				s.leave()
				s.wantRunningUntil(longWindow / 2)
				s.publish(s.nodes[1])
				if target != nil {
					s.wantMediaIn(session)
				}
				s.wantRunning(true)
				s.leave()
				s.wantEndAt(longWindow)
				time.Sleep(62 * time.Second)
				if owner := s.nodes[2].OwnerOf("yard"); owner != "" {
					t.Errorf("got the owner %s a minute after the window, want none", owner)
				}
			})
		})
	}
}

func TestReconnectWindowChanges(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startShow(t, true, byRTMP)
		send(t, s.nodes[1], "PATCH", room, `{"reconnect_window":null}`, 200)
		s.leave()
		s.wantRunningUntil(25 * time.Second)
		send(t, s.nodes[1], "PATCH", room, `{"reconnect_window":45}`, 200)
		s.wantEndAt(45 * time.Second)
	})
}

func TestEndingTheRoomEndsReconnectWindow(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startShow(t, true, byRTMP)
		s.leave()
		s.wantRunningUntil(40 * time.Second)
		fixture.RequestOK(t, s.nodes[1].Node, "POST", room+"/end", "")
		time.Sleep(time.Second)
		s.wantRunning(false)
		time.Sleep(10 * time.Second)
		s.wantRunning(false)
	})
}

// The window neither ends nor restarts when the room moves, and the publisher can return to the new connection.
func TestReconnectWindowAcrossMoves(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]func(fixture.Node) string{"rtmp": byRTMP, "whip": byWHIP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				s := startShow(t, true, target)
				send(t, s.nodes[0], "PATCH", room, `{"reconnect_window":120}`, 200)
				s.leave()
				s.wantRunningUntil(10 * time.Second)
				fixture.RequestOK(t, s.nodes[0].Node, "POST", room+"/move", `{"to":"n2"}`)
				s.wantRunningUntil(90 * time.Second)
				session := s.platformSession()
				s.publish(s.nodes[0])
				s.wantMediaIn(session)

				s.leave()
				s.wantRunningUntil(10 * time.Second)
				stop(t, s.nodes[1]) // it drains
				s.wantEndAt(2 * time.Minute)
			})
		})
	}
}

// Nobody watches, so only the stored stream keeps the packager and the room's owner.
func TestReconnectWindowKeepsSpan(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := startShow(t, false, nil)
		wantOneSpan := func(open bool) {
			t.Helper()
			spans, _ := fixture.ListPage[fixture.DVRSpan](t, s.nodes[2], "GET", room+"/dvr")
			if len(spans) != 1 || spans[0].Open != open {
				t.Fatalf("after %v: got the spans %+v, want one with open %t", time.Since(s.left), spans, open)
			}
		}
		send(t, s.nodes[0], "PATCH", room, `{"dvr":{"keep":3600}}`, 200)
		time.Sleep(15 * time.Second)
		s.leave()
		time.Sleep(longWindow/2 - 5*time.Second)
		fixture.RequestOK(t, s.nodes[0].Node, "POST", room+"/move", `{"to":"n2"}`)
		time.Sleep(longWindow/2 - 5*time.Second)
		s.publish(s.nodes[0])
		time.Sleep(15 * time.Second)
		wantOneSpan(true)
		send(t, s.nodes[0], "PATCH", room, `{"reconnect_window":90}`, 200)
		s.leave()
		time.Sleep(85 * time.Second)
		wantOneSpan(true)
		time.Sleep(10 * time.Second)
		wantOneSpan(false)
	})
}
