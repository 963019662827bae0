//go:build e2e

package rewind_test

import (
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const briefRoom = `{"name":"demo","hls":true,"dvr":{"keep":60,"viewers":true}}`

// orphaned returns a node that has stored the frames 0-89, and then got back a room's earlier settings.
func orphaned(t *testing.T, earlier string) *site {
	t.Helper()
	s := newSite(t).start(t)
	s.create(earlier)
	backup := s.backUp()
	s.Set(dvrRoom)
	s.show(0)
	s.restore(backup)
	time.Sleep(3 * time.Minute)
	s.wantOnDisk("0-89")
	s.wantLog("WARN", "orphaned", "room=demo")
	if items := s.storage(operator).Items; len(items) != 1 || items[0].Orphans.Bytes == 0 || items[0].DVR.Bytes > 0 {
		t.Errorf("got %+v, want only orphans", items)
	}
	return s
}

func TestRestoreLeavesOrphans(t *testing.T) {
	t.Parallel()
	for name, earlier := range map[string]string{"without dvr": `{"name":"demo"}`, "with a lower keep": briefRoom} {
		t.Run(name+" adopted", func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s := orphaned(t, earlier)
				s.WantText(s.Call("", http.MethodGet, "/v1/rooms/demo", operator, ""), "sluice rooms dvr adopt demo")
				s.WantText(s.Call("", http.MethodPost, adoptPath, operator, ""), `"keep":3600`)
				s.wantFrames(operator, "0-89")
				s.wantFrames(fixture.Mint(t, fixture.ClaimsWith("viewer", "demo", auth.Subscribe)), "")
				s.Call("not-found", http.MethodPost, adoptPath, operator, "")
			})
		})
		t.Run(name+" erased", func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s := orphaned(t, earlier)
				s.Call("query-malformed", http.MethodDelete, orphanPath+"?to=7d", operator, "")
				s.Call("", http.MethodDelete, orphanPath, operator, "")
				time.Sleep(time.Second)
				s.wantOnDisk("")
			})
		})
	}
}

// TestAdoptionAfterALostRegistry gives the name to a new room, whose viewers must not see the old video.
func TestAdoptionAfterALostRegistry(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const public = `{"name":"demo","hls":true,"public":true,"dvr":{"keep":3600,"viewers":true}}`
		s := newSite(t).start(t)
		s.create(public)
		s.show(0)
		old := fixture.DVROpen(t, s.Node, fixture.DVRIndex)
		s.restore("")
		s.create(public)
		s.Call("", http.MethodDelete, "/v1/rooms/demo", operator, "") // no order reaches an orphan
		s.create(public)
		s.Call("", http.MethodDelete, fixture.DVRList, operator, "")
		time.Sleep(time.Second)
		s.show(1000)
		s.wantOnDisk("0-89 1000-1089")
		s.wantFrames(operator, "1000-1089")

		s.Call("", http.MethodPost, adoptPath, operator, "")
		s.wantFrames(operator, "0-89 1000-1089")
		s.wantFrames(fixture.Mint(t, fixture.ClaimsWith("viewer", "demo", auth.Subscribe)), "1000-1089")
		for _, path := range []string{old.Path, old.Init, old.Segments[0]} {
			a := s.Node.Do(t, http.MethodGet, path, fixture.BearerOf(operator), "")
			fixture.HLSWantHeaders(t, a, "Cache-Control", "private, no-store")
			fixture.HLSGet(t, s.Node, "not-found", path)
		}
	})
}

func TestEveryNodeWarnsOfOrphans(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithDVR)
		nodes[0].CreateRoom(t, "", dvrRoom)
		p := publishFor(t, nodes[1], "demo", 0, 3*time.Second)
		p.Wait()
		p.Close()
		time.Sleep(35 * time.Second)
		room, _ := nodes[0].Registry().Room("demo")
		room.DVR.Started = time.Now() // as in another registry
		if _, err := nodes[0].Registry().UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision); err != nil {
			t.Fatal(err)
		}
		wantWarning := func(want bool) {
			time.Sleep(11 * time.Second)
			for _, n := range nodes {
				if body := fixture.HLSGet(t, n, "", "/v1/rooms").Body; strings.Contains(body, "dvr adopt demo") != want {
					t.Errorf("%s: got %s, want warning=%t", n.Name(), body, want)
				}
			}
		}
		wantWarning(true)
		fixture.Room{T: t, Node: nodes[0]}.Call("", http.MethodPost, adoptPath, "", "")
		wantWarning(false)
	})
}

func TestOrdersReachAdoptedVideo(t *testing.T) {
	t.Parallel()
	for order, give := range map[string]func(*site){
		"erase before":    func(s *site) { s.Call("", http.MethodDelete, fixture.DVRList, operator, "") },
		"delete the room": func(s *site) { s.Call("", http.MethodDelete, "/v1/rooms/demo", operator, "") },
		"turn dvr off":    func(s *site) { s.Set(`{"dvr":null}`) },
		"lower keep":      func(s *site) { s.Set(briefRoom); s.Set(dvrRoom) },
	} {
		t.Run(order, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s := orphaned(t, `{"name":"demo"}`)
				s.Call("", http.MethodPost, adoptPath, operator, "")
				give(s)
				time.Sleep(time.Second)
				s.wantOnDisk("")
				s.wantLog("deletion of DVR video was ordered", order, "by=key")
				if got := s.deletedSeconds("ordered"); got < 3 {
					t.Errorf("got %v ordered seconds, want the 3 of the show", got)
				}
			})
		})
	}
}

// TestOrderSparesLaterVideo restores the wrong backup first, whose room continues a series that was ended.
func TestOrderSparesLaterVideo(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := newSite(t).start(t)
		s.create(dvrRoom)
		wrong := s.backUp()
		s.Set(`{"dvr":null}`)
		right := s.backUp()
		time.Sleep(time.Minute)
		s.restore(wrong)
		s.show(0)
		s.restore(right)
		time.Sleep(time.Minute)
		s.Call("", http.MethodPost, adoptPath, operator, "")
		s.wantFrames(operator, "0-89")
	})
}

// loseARaise raises keep after a show, and then restores an earlier registry or loses it.
func loseARaise(s *site, hasBackup bool) {
	s.create(briefRoom)
	backup := s.backUp()
	s.show(0)
	s.Set(dvrRoom)
	time.Sleep(3 * time.Minute)
	if hasBackup {
		s.restore(backup)
	} else {
		s.restore("")
		s.create(briefRoom)
	}
	time.Sleep(time.Minute)
	s.Call("", http.MethodPost, adoptPath, operator, "")
	s.wantFrames(operator, "0-89")
}

func TestRaiseOfKeepOutlastsTheRegistry(t *testing.T) {
	t.Parallel()
	for _, hasBackup := range []bool{false, true} {
		sim.Run(t, func(t *testing.T) { loseARaise(newSite(t).start(t), hasBackup) })
	}
}

// raiseAsBefore raises keep from a minute to an hour as releases of registry version 4 do.
func (s *site) raiseAsBefore() {
	room, _ := s.Node.Registry().Room("demo")
	room.DVR.Keep, room.DVR.Erased = 3600, time.Now().Add(-time.Minute)
	if _, err := s.Node.Registry().UpdateRoom(s.T.Context(), cluster.Request{}, room, room.Revision); err != nil {
		s.T.Fatal(err)
	}
}

func TestRaisesAroundRestores(t *testing.T) {
	t.Parallel()
	for name, accident := range map[string]func(s *site, backup string){
		"by an older release": func(s *site, backup string) {
			s.raiseAsBefore()
			time.Sleep(2 * time.Minute)
			s.restore(backup)
		},
		"a smaller one in between": func(s *site, backup string) {
			for _, keep := range []string{"3600", "70"} {
				s.Set(`{"dvr":{"keep":` + keep + `}}`)
				time.Sleep(time.Minute)
				s.restore(backup)
				time.Sleep(time.Second)
			}
		},
		"repeated during a rollback": func(s *site, backup string) {
			s.Set(dvrRoom)
			time.Sleep(2 * time.Minute)
			dir := s.cfg.DVRDir
			s.cfg.DVRDir = s.T.TempDir()
			s.restore(backup)
			s.raiseAsBefore()
			s.stop()
			s.cfg.DVRDir = dir
			s.start(s.T)
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s := newSite(t).start(t)
				s.create(briefRoom)
				backup := s.backUp()
				s.show(0)
				accident(s, backup)
				time.Sleep(time.Minute)
				s.wantFrames(operator, "")
				s.Call("", http.MethodPost, adoptPath, operator, "")
				s.wantFrames(operator, "0-89")
			})
		})
	}
}

func TestLostVolumeIsReported(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := newSite(t).start(t)
		s.create(dvrRoom)
		s.show(0)
		time.Sleep(10 * time.Second)
		s.stop()
		s.cfg.DVRDir = t.TempDir()
		s.start(t)
		fixture.HLSPublish(t, s.Node, "demo", operator, fixture.NumberedVideo(0))
		time.Sleep(10 * time.Second)
		s.wantLog("WARN", "missing from the disk", "room=demo")

		if err := os.RemoveAll(s.cfg.DVRDir); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		lost := fixture.HLSMetric(s.Node.Metrics(t), `sluice_dvr_lost_seconds_total{cause="disk"}`)
		if frames := framesIn(stored(t, s.cfg.DVRDir)); frames == "" || lost == 0 {
			t.Errorf("got the frames %q and %v lost seconds, want the removed chunk counted, and a new one", frames, lost)
		}
	})
}

func TestDirectoryIsLocked(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		first := newSite(t).start(t)
		second := newSite(t, func(c *gateway.Config) { c.DVRDir, c.Env = first.cfg.DVRDir, sim.NodeEnv(t) })
		g, err := inspect.NewGateway(t, second.cfg, slog.New(slog.DiscardHandler))
		if err == nil {
			g.Close()
			t.Fatal("a second node has started on the directory")
		}
		if text := err.Error(); !strings.Contains(text, "dvr-dir") || !strings.Contains(text, "in use by another node") {
			t.Errorf("got %v, want the setting and the cause", err)
		}
	})
}
