package sfu

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func (m *mixer) configure(s Settings) {
	m.t.Helper()
	s.Wait = true
	if _, err := m.rs.Update("r", s); err != nil {
		m.t.Fatal(err)
	}
}

// runWithout is like run, but the silent cameras send nothing.
func (m *mixer) runWithout(d time.Duration, silent ...*camera) {
	all := m.all
	m.all = slices.DeleteFunc(slices.Clone(all), func(c *camera) bool { return slices.Contains(silent, c) })
	m.run(d)
	m.all = all
}

// received returns the cameras whose video, and whose audio, the viewer has received.
func (m *mixer) received() (video, audio string) {
	seen := map[uint32][]string{}
	for _, p := range m.wire.packets() {
		name, _ := origin(p)
		seen[p.SSRC] = append(seen[p.SSRC], name)
	}
	return fmt.Sprint(slices.Compact(seen[2])), fmt.Sprint(slices.Compact(seen[1]))
}

func (m *mixer) wantReceived(when, wantVideo, wantAudio string) {
	m.t.Helper()
	if video, audio := m.received(); video != wantVideo || audio != wantAudio {
		m.t.Errorf("%s: got video of %s and audio of %s, want %s and %s", when, video, audio, wantVideo, wantAudio)
	}
}

func withBackup(t *testing.T, f func(m *mixer, primary, backup *camera)) {
	t.Helper()
	withMixer(t, func(m *mixer) {
		m.configure(Settings{Backup: "b"})
		m.run(2 * time.Second)
		f(m, m.all[0], m.all[1])
	}, "main", "b")
}

func TestBackupReplacesSilentProgram(t *testing.T) {
	for _, responsive := range []bool{true, false} {
		withBackup(t, func(m *mixer, primary, backup *camera) {
			backup.responsive = responsive
			named, err := m.rs.Subscribe("r", "main", SubscriptionConfig{})
			if err != nil {
				m.t.Fatal(err)
			}
			_, namedVideo := play(named)
			m.runWithout(900*time.Millisecond, primary)
			m.wantReceived("after 0.9 s", "[main]", "[main]")
			m.runWithout(200*time.Millisecond, primary)
			m.wantReceived("after 1.1 s", "[main b]", "[main b]")
			if info, _ := m.rs.Info("r"); !info.OnBackup || info.Program != "b" || namedVideo.from() != primary.track {
				m.t.Errorf("got %+v, or the viewer of main was moved", info)
			}
			m.run(failbackTime - 100*time.Millisecond)
			m.wantReceived("before the return", "[main b]", "[main b]")
			m.run(500 * time.Millisecond)
			m.wantReceived("after the return", "[main b main]", "[main b main]")
		})
	}
}

func TestFlappingPrimaryCausesOneSwitch(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		random := rand.New(rand.NewPCG(1, 2))
		for range 8 {
			m.runWithout(time.Duration(1100+random.IntN(900))*time.Millisecond, primary)
			m.run(time.Duration(100+random.IntN(9500)) * time.Millisecond)
		}
		m.wantReceived("flapping", "[main b]", "[main b]")
	})
}

func TestBackupIgnoresMutesAndShortGaps(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		for _, muted := range []Muted{{Audio: true, Video: true}, {}} {
			if _, err := m.rs.Mute("r", "main", muted); err != nil {
				m.t.Fatal(err)
			}
			m.run(3 * time.Second)
		}
		m.runWithout(800*time.Millisecond, primary)
		m.run(time.Second)
		m.wantReceived("mute and gap", "[main]", "[main]")
	})
}

func TestSilentBackupIsNotUsed(t *testing.T) {
	withBackup(t, func(m *mixer, primary, backup *camera) {
		m.runWithout(2*time.Second, backup)
		time.Sleep(3 * time.Second)
		if info, _ := m.rs.Info("r"); info.Program != "main" {
			m.t.Errorf("got program %q with both silent", info.Program)
		}
		m.runWithout(time.Second, primary)
		m.wantReceived("the backup is back first", "[main b]", "[main b]")
		m.runWithout(1500*time.Millisecond, backup)
		m.wantReceived("the backup fails", "[main b main]", "[main b main]")
	})
}

func TestPrimaryThatLeftMustBeSteady(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		primary.leave()
		m.all = m.all[1:]
		m.run(200 * time.Millisecond)
		m.wantReceived("after it left", "[main b]", "[main b]")
		m.addLive("main", true)
		m.run(failbackTime - time.Second)
		m.wantReceived("after it reconnected", "[main b]", "[main b]")
		m.configure(Settings{Backup: "b", Program: "main"})
		m.run(time.Second)
		m.wantReceived("after a moderator's cut", "[main b main]", "[main b main]")
	})
}

func TestBackupThatStartedFirstYieldsAtOnce(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{Backup: "b"})
		m.run(time.Second)
		m.addLive("camera", true)
		m.run(time.Second)
		m.wantReceived("the primary starts", "[b camera]", "[b camera]")
	}, "b")
}

func TestTakeoverIsNoFailover(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		next := m.add("main", vp8)
		m.all = slices.DeleteFunc(m.all, func(c *camera) bool { return c == primary })
		m.runWithout(500*time.Millisecond, next)
		next.keys = 1
		m.run(time.Second)
		m.wantReceived("takeover", "[main]", "[main]")
	})
}

func TestEdgeFollowsUpstreamProgram(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{Backup: "b"})
		for _, name := range []string{"main", "b"} {
			c, err := m.rs.Publish("edge", name, ClaimConfig{Relayed: &Relayed{Path: []string{"owner"}}})
			if err == nil {
				err = c.Start()
			}
			if err != nil {
				m.t.Fatal(err)
			}
			c.OnAir()
		}
		if err := m.rs.Put("edge", Settings{Backup: "b"}); err != nil {
			m.t.Fatal(err)
		}
		f, err := m.rs.Follow("edge")
		if err != nil {
			m.t.Fatal(err)
		}
		defer f.Close()
		for _, want := range []string{"main", "b", "main"} {
			f.SetProgram(want)
			time.Sleep(time.Minute) // without any media
			if video, audio := f.Program(); video != want || audio != want {
				m.t.Errorf("got %q and %q, want %q", video, audio, want)
			}
		}
	}, "a")
}

func TestProgramAudio(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.run(time.Second)
		m.configure(Settings{Program: "a", ProgramAudio: "mic"})
		m.run(time.Second)
		m.wantReceived("set", "[a]", "[a mic]")
		m.configure(Settings{Program: "b", ProgramAudio: "mic"})
		m.run(time.Second)
		m.wantReceived("after a cut", "[a b]", "[a mic]")
		m.all[2].leave()
		m.all = m.all[:2]
		m.run(time.Second)
		m.wantReceived("after it left", "[a b]", "[a mic b]")
	}, "a", "b", "mic")
}

func TestProgramAudioFailsOverWithItsPublication(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		m.configure(Settings{Backup: "b", ProgramAudio: "main"})
		m.runWithout(2*time.Second, primary)
		m.wantReceived("failover", "[main b]", "[main b]")
	})
}

func TestProgramAudioDoesNotCountAsCamera(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{ProgramAudio: "mic"})
		if info, _ := m.rs.Info("r"); info.Program != "camera" || info.ProgramAudio != "mic" {
			m.t.Errorf("got video of %q and audio of %q", info.Program, info.ProgramAudio)
		}
	}, "camera", "mic")
}

func TestMixIsTheProgramWithoutMain(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{Mix: "both"})
		if info, _ := m.rs.Info("r"); info.Program != "both" {
			m.t.Errorf("got the program %q", info.Program)
		}
	}, "a", "b", "both")
}

func TestBackupPrecedesOtherPublications(t *testing.T) {
	for primary, other := range map[string]string{"main": "guest", "stage": "main"} {
		withMixer(t, func(m *mixer) {
			s, want := Settings{Backup: "b"}, other
			if primary != "main" {
				s.Program = primary
				want = ""
			}
			m.configure(s)
			m.run(time.Second)
			m.all[0].leave()
			m.all = m.all[1:]
			m.run(failbackTime + time.Second)
			m.wantReceived("after it left", "["+primary+" b]", "["+primary+" b]")
			m.all[0].leave()
			m.all = m.all[1:]
			m.run(time.Second)
			m.wantProgram("without the backup", want)
		}, primary, "b", other)
	}
}

func TestPrimaryMayReturnUnderAnotherName(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		primary.leave()
		m.all = m.all[1:]
		m.run(time.Second)
		m.addLive("camera", true)
		m.run(failbackTime + time.Second)
		m.wantReceived("after it reconnected", "[main b camera]", "[main b camera]")
	})
}

func TestSelectingTheBackupEndsTheFailover(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		m.runWithout(2*time.Second, primary)
		var got []Event
		m.rs.cfg.OnEvent = func(e Event) { got = append(got, e) }
		m.configure(Settings{Backup: "b", Program: "b"})
		if len(got) != 1 || got[0].Type != ProgramChanged || got[0].Backup {
			m.t.Errorf("got the events %+v", got)
		}
	})
}

// A browser stops the video that nobody needs, and is advised only every few seconds.
func TestBackupKeepsItsVideo(t *testing.T) {
	withBackup(t, func(m *mixer, _, backup *camera) {
		if _, needed := backup.Demand(); !needed {
			m.t.Error("the backup is advised to stop its video")
		}
	})
}

// The primary's last frames arrive later through a transcoder or a relay.
func TestSwitchStopsWaitingWhenOldVideoStops(t *testing.T) {
	withBackup(t, func(m *mixer, primary, backup *camera) {
		backup.responsive = false
		m.runWithout(900*time.Millisecond, primary)
		m.configure(Settings{Program: "b"})
		m.runWithout(200*time.Millisecond, primary)
		m.wantReceived("after 1.1 s", "[main b]", "[main b]")
	})
}
