package sfu

import (
	"errors"
	"testing"
	"time"
)

func (m *mixer) wantProgram(when, want string) {
	m.t.Helper()
	if info, _ := m.rs.Info("r"); info.Program != want {
		m.t.Errorf("%s: got the program %q, want %q", when, info.Program, want)
	}
}

func TestOldestCameraSucceedsTheProgram(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{})
		for _, name := range []string{"gate", "door"} {
			m.run(time.Second)
			m.addLive(name, true)
		}
		m.run(time.Second)
		m.wantReceived("with three cameras", "[yard]", "[yard]")
		m.all[0].leave()
		m.all = m.all[1:]
		m.run(time.Second)
		m.addLive("yard", true)
		m.run(time.Second)
		m.wantReceived("after it left and returned", "[yard gate]", "[yard gate]")
	}, "yard")
}

func TestOnlyTheBackupReplacesTheSelectedProgram(t *testing.T) {
	withMixer(t, func(m *mixer) {
		s := Settings{Program: "slate", ProgramAudio: "mic", Mix: "mix"}
		m.configure(s)
		m.all[0].leave()
		m.wantProgram("without a backup", "")
		s.Backup = "spare"
		m.configure(s)
		m.wantProgram("with a backup", "spare")
	}, "slate", "main", "mix", "mic", "spare")
}

func TestViewerOfWhatIsOnAir(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.configure(Settings{Program: "stage", ProgramAudio: "mic", Mix: "mix", Backup: "spare"})
		cfg := SubscriptionConfig{OffAir: func() {}}
		for _, name := range []string{"main", "spare", "absent"} {
			if _, err := m.rs.Subscribe("r", name, cfg); !errors.Is(err, ErrOffAir) {
				m.t.Errorf("%s: got %v, want %v", name, err, ErrOffAir)
			}
		}
		for name, want := range map[string][kinds]bool{
			"": {audio: true, video: true}, "mix": {audio: true, video: true}, "stage": {video: true}, "mic": {audio: true},
		} {
			s, err := m.rs.Subscribe("r", name, cfg)
			if err != nil {
				m.t.Fatal(err)
			}
			a, v := play(s)
			if got := [kinds]bool{audio: a.bound(), video: v.bound()}; got != want {
				m.t.Errorf("%q: got audio and video %v, want %v", name, got, want)
			}
		}

		m.runWithout(2*time.Second, m.all[0])
		offAir := make(chan struct{})
		if _, err := m.rs.Subscribe("r", "spare", SubscriptionConfig{OffAir: func() { close(offAir) }}); err != nil {
			m.t.Fatalf("during a failover: %v", err)
		}
		m.run(failbackTime + time.Second)
		select {
		case <-offAir:
		default:
			m.t.Error("the viewer of the backup remains after the failover")
		}
	}, "stage", "main", "mix", "mic", "spare")
}
