package sfu

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		p := live(t, rs, "call", "ann", ClaimConfig{Identity: "ann", Video: true})
		rs.SetStandby("call", []string{"ann"})
		time.Sleep(time.Minute)

		if got := p.Diagnose(time.Now()); got != "" {
			t.Errorf("on standby: got the cause %q, want none", got)
		}
		if info, _ := rs.Info("call"); !info.Publications[0].Standby || !info.Publications[0].Live {
			t.Errorf("got %+v, want a live publication on standby", info.Publications[0])
		}
		_, err := rs.Publish("call", "ann", ClaimConfig{Identity: "eve"})
		wantErr(t, "a takeover on standby", err, ErrPublicationBusy)
		sub, err := rs.Subscribe("call", "ann", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		if _, v := play(sub); len(v.seqs()) > 0 {
			t.Errorf("a new viewer got the packets %v from before the standby", v.seqs())
		}

		rs.SetStandby("call", nil)
		if got := p.Diagnose(time.Now()); got != "" {
			t.Errorf("while resuming: got the cause %q, want none", got)
		}
		time.Sleep(silenceTimeout)
		if got := p.Diagnose(time.Now()); got != Silent {
			t.Errorf("without resuming: got the cause %q, want %q", got, Silent)
		}
	})
}

func TestStandbyCausesNoFailover(t *testing.T) {
	withBackup(t, func(m *mixer, primary, _ *camera) {
		m.rs.SetStandby("r", []string{"main"})
		m.runWithout(2*failoverSilence, primary)
		m.wantReceived("on standby", "[main]", "[main]")
		m.rs.SetStandby("r", nil)
		m.runWithout(silenceTimeout+2*failoverSilence, primary)
		m.wantReceived("without resuming", "[main b]", "[main b]")
	})
}
