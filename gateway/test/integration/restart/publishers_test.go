//go:build e2e

package restart_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/room/restart"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// forEachEnd runs a simulated test for each way in which a process ends.
func forEachEnd(t *testing.T, test func(t *testing.T, end func(*machine))) {
	t.Helper()
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) { test(t, end) })
		})
	}
}

func TestPublisherResumes(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		session := m.SessionOf(t, "publisher")
		for _, downtime := range []time.Duration{0, 5 * time.Second, 20 * time.Second} {
			requests := obs.Report().KeyframeRequests
			m.restart(end, downtime)
			m.wantPicture("show") // the offer precedes the picture
			if got := m.SessionOf(t, "publisher"); got != session {
				t.Fatalf("after %v: got the session %s, want %s", downtime, got, session)
			}
			gatewaytest.Eventually(t, "the encoder gets feedback", func() bool {
				m.wantPicture("show")
				return obs.Report().KeyframeRequests > requests
			})
		}
		time.Sleep(time.Minute)
		if report := obs.Report(); report.Sessions != 1 || report.State != webrtc.PeerConnectionStateConnected {
			t.Errorf("got %+v, want one session that is connected", report)
		}
		m.wantStory("show", "publication.", "started")
		if err := obs.Stop(); err != nil {
			t.Error(err)
		}
		m.wantStory("show", "publication.", "started", "stopped")
		if files := m.records(); len(files) > 0 {
			t.Errorf("got %q after the session, want no keys", files)
		}
	})
}

func TestSimulcastResumes(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show", Layers: []func(int) []byte{video(t), video(t), video(t)}})
		m.awaitLive("show")
		m.restart(end, time.Second)
		m.awaitLive("show")
		if info, err := m.Rooms().Info("show"); err != nil || len(info.Publications[0].Tracks[0].Layers) != 3 {
			t.Errorf("got %+v, %v, want three layers", info, err)
		}
	})
}

func TestNothingResumesAfterTheConsentTimeout(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		m.restart(end, 40*time.Second)
		if sessions, files := m.SessionIDs("publisher"), m.records(); len(sessions)+len(files) > 0 {
			t.Errorf("got the sessions %q and the files %q, want none", sessions, files)
		}
		m.wantStory("show", "publication.", "started", "stopped node-lost")
		m.wantStory("show", "session.", "joined", "left node-lost")
	})
}

// An encoder that has exited meanwhile leaves a session that never gets a packet.
func TestResumedPublisherHasGone(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		encoders := []*gatewaytest.OBS{startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/gone"}), startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/back"})}
		m.awaitLive("back")
		end(m)
		for _, obs := range encoders {
			_ = obs.Stop() // its DELETE fails
		}
		m.boot()
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/back"})
		m.awaitLive("back")
		m.wantStory("back", "publication.", "started", "stopped node-lost", "started")
		time.Sleep(30 * time.Second)
		m.wantStory("gone", "publication.", "started", "stopped node-lost")
		m.wantStory("gone", "session.", "joined", "left node-lost")
	})
}

func TestWithdrawnCredentialDoesNotResume(t *testing.T) {
	t.Parallel()
	token := func(t *testing.T, life time.Duration) string {
		t.Helper()
		claims := fixture.ClaimsWith("ann", "demo", auth.Publish)
		claims.Expires = time.Now().Add(life)
		return fixture.Mint(t, claims)
	}
	for name, tt := range map[string]struct {
		token     func(*testing.T) string
		meanwhile func(*machine)
		resumes   bool
	}{
		"kept key": {func(*testing.T) string { return "publish-key" }, func(*machine) {}, true},
		"removed key": {func(*testing.T) string { return "publish-key" }, func(m *machine) {
			fixture.WriteFile(m.t, m.cfg.AuthTokenFile, strings.Replace(fixture.TokenFile, "publish-key", "another-key", 1))
		}, false},
		"valid token":   {func(t *testing.T) string { t.Helper(); return token(t, time.Hour) }, func(*machine) {}, true},
		"expired token": {func(t *testing.T) string { t.Helper(); return token(t, 10*time.Second) }, func(*machine) { time.Sleep(12 * time.Second) }, false},
		"replaced signing key": {func(t *testing.T) string { t.Helper(); return token(t, time.Hour) }, func(m *machine) {
			fixture.WriteFile(m.t, m.cfg.AuthKeyFile, "another signing secret for just this test.")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachEnd(t, func(t *testing.T, end func(*machine)) {
				t.Helper()
				m := startMachine(t, fixture.WithKeys(t))
				obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/demo", Token: tt.token(t)})
				m.awaitLive("demo")
				end(m)
				tt.meanwhile(m)
				m.boot()
				time.Sleep(time.Second)
				isTold := len(obs.Report().Deletes) > 0
				if m.IsLive("demo") != tt.resumes || isTold == tt.resumes {
					t.Errorf("got live=%t and %+v, want it resumed (%t) or else closed", m.IsLive("demo"), obs.Report(), tt.resumes)
				}
			})
		})
	}
}

func TestBadRecordLosesOnlyItsSession(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(own, other []byte) []byte{
		"empty":     func([]byte, []byte) []byte { return nil },
		"truncated": func(own, _ []byte) []byte { return own[:len(own)/2] },
		"changed":   func(own, _ []byte) []byte { own[len(own)/2] ^= 1; return own },
		"copied":    func(_, other []byte) []byte { return other },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				m := startMachine(t)
				for i := range 2 {
					startOBS(t, gatewaytest.OBSOptions{URL: fmt.Sprint(baseURL, "/whip/r", i)})
					m.awaitLive(fmt.Sprint("r", i))
				}
				m.kill()
				files := m.records()
				own, _ := os.ReadFile(files[0])
				other, _ := os.ReadFile(files[1])
				fixture.WriteFile(t, files[0], string(spoil(own, other)))
				m.boot()
				time.Sleep(time.Second)
				ids := m.SessionIDs("publisher")
				isOther := len(ids) == 1 && strings.HasPrefix("session-"+ids[0], filepath.Base(files[1]))
				if !isOther || m.IsLive("r0") == m.IsLive("r1") || len(m.records()) != 1 {
					t.Errorf("got the sessions %q and the files %q, want only that of %s", ids, m.records(), files[1])
				}
			})
		})
	}
}

func TestEndedSessionDoesNotResume(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		m := startMachine(t)
		for _, room := range []string{"busy", "show"} {
			startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/" + room})
			m.awaitLive(room)
		}
		for _, room := range []string{"busy", "show"} { // the second ends while the journal pauses
			fixture.RequestOK(t, m.Node.Node, http.MethodDelete, "/v1/rooms/"+room, "")
		}
		m.restart((*machine).kill, 0)
		if sessions := m.SessionIDs("publisher"); len(sessions) > 0 {
			t.Errorf("got the sessions %q, want none", sessions)
		}
	})
}

func TestDeletedRecordsAreWrittenAgain(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		if err := os.RemoveAll(filepath.Join(m.cfg.Data, restart.Dir)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		m.restart(end, 0)
		m.wantPicture("show")
		m.wantStory("show", "publication.", "started")
	})
}

func TestNodeThatCannotSaveClosesSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		m := startMachine(t)
		obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		if err := os.MkdirAll(filepath.Join(m.cfg.Data, restart.Dir, "heartbeat"+atomicfile.TempSuffix, "obstacle"), 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		m.restart((*machine).stop, 0)
		m.awaitLive("show")
		if report := obs.Report(); report.Sessions != 2 {
			t.Errorf("got %+v, want a second session", report)
		}
	})
}

func TestMuteOfTemporaryRoomOutlastsRestart(t *testing.T) {
	t.Parallel()
	forEachEnd(t, func(t *testing.T, end func(*machine)) {
		t.Helper()
		m := startMachine(t)
		startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		fixture.RequestOK(t, m.Node.Node, http.MethodPatch, "/v1/rooms/show/publications/main", `{"muted":{"video":true}}`)
		time.Sleep(time.Second)
		m.restart(end, 0)
		m.awaitLive("show")
		var got fixture.LivePublication
		m.Get(t, "/v1/rooms/show/publications/main", &got)
		if !got.Muted.Video {
			t.Errorf("got %+v, want muted video", got)
		}
	})
}

func TestNodeThatCannotResumeClosesSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		m := newMachine(t)
		node, _, _, setConfig := fixture.StartReloadable(t, m.cfg)
		m.Node = fixture.AsNode(node)
		obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		m.cfg.Media = "127.0.0.1:9001"
		setConfig(m.cfg, nil)
		m.restart((*machine).stop, 0)
		m.awaitLive("show")
		if report := obs.Report(); report.Sessions != 2 {
			t.Errorf("got %+v, want a second session", report)
		}
		if got, want := m.backend.story("show", "publication."), []string{"started", "stopped", "started"}; !slices.Equal(got, want) {
			t.Errorf("got the events %q, want %q", got, want)
		}
	})
}

func TestKilledMemberHandsItsEncoderToTheOwner(t *testing.T) {
	t.Parallel()
	for _, downtime := range []time.Duration{0, 15 * time.Second} {
		t.Run(downtime.String(), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				var all []*machine
				for i := range 3 {
					all = append(all, newMachine(t, func(c *gateway.Config) {
						c.Node, c.Cluster = fmt.Sprint("n", i), fmt.Sprint("127.0.0.1:700", i)
						c.HTTP, c.Media = fmt.Sprint("127.0.0.1:800", i), fmt.Sprint("127.0.0.1:900", i)
						c.Join, c.BootstrapExpect = []string{"127.0.0.1:7000", "127.0.0.1:7001", "127.0.0.1:7002"}, 3
						c.DrainDeadline = time.Second
					}))
					all[i].boot()
				}
				for _, m := range all {
					gatewaytest.Eventually(t, "all nodes vote", func() bool { return len(m.Registry().Status().Voters) == len(all) })
					m.WaitReady(t)
				}
				fixture.RequestOK(t, all[1].Node.Node, http.MethodPost, "/v1/rooms", `{"name":"show","wait":true}`)
				obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
				all[0].awaitLive("show")
				all[0].kill()
				time.Sleep(downtime)
				if downtime > 0 { // a waiting viewer gives the room another owner
					gatewaytest.View(t, all[1].URL(), "show", fixture.CodecNamed(t, "H264"))
				}
				all[0].boot()
				all[0].awaitLive("show")
				all[2].wantPicture("show")
				if report := obs.Report(); report.Sessions != 1 {
					t.Errorf("got %+v, want one session", report)
				}
			})
		})
	}
}
