package session_test

import (
	"strings"
	"testing"

	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// restart performs an ICE restart.
func (w *testViewer) restart() {
	w.t.Helper()
	w.restartWith(w.pc.RemoteDescription().SDP)
}

// restartWith performs an ICE restart with the candidates of an earlier answer.
func (w *testViewer) restartWith(old string) {
	w.t.Helper()
	offer, err := w.pc.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
	if err != nil {
		w.t.Fatal(err)
	}
	if err := w.pc.SetLocalDescription(offer); err != nil {
		w.t.Fatal(err)
	}
	reply, etag, err := w.session.Restart(&negotiate.Fragment{
		UFrag: attribute(offer.SDP, "ice-ufrag"), Pwd: attribute(offer.SDP, "ice-pwd"),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	if etag != w.session.ETag() {
		w.t.Errorf("got tag %s, want the session's %s", etag, w.session.ETag())
	}
	answer := old
	for _, name := range []string{"ice-ufrag", "ice-pwd"} {
		value := attribute(string(reply), name)
		if value == "" || value == attribute(old, name) {
			w.t.Fatalf("%s %q in the reply:\n%s", name, value, reply)
		}
		answer = strings.ReplaceAll(answer, attribute(old, name), value)
	}
	if err := w.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer}); err != nil {
		w.t.Fatal(err)
	}
}

// An ICE restart changes only the credentials: media continues with the same SSRC and
// keys.
func TestRestart(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	w := view(t, table, viewerOptions{})
	v := w.awaitConnected()
	w.awaitMedia(v, "before")
	tag := w.session.ETag()
	nominated, requests := table.Stats().Checks["nominated"], w.source.requests.Load()
	w.restart()
	if w.session.ETag() == tag {
		t.Error("the tag has not changed")
	}
	testwait.Eventually(t, "new credentials in use", func() bool {
		_, ufrags, _, _ := table.Sizes()
		return ufrags == 1 && table.Stats().Checks["nominated"] > nominated
	})
	testwait.Eventually(t, "a keyframe request", func() bool { return w.source.requests.Load() > requests })
	w.awaitMedia(v, "after")
	if st := table.Stats(); st.Handshakes.Started != 1 {
		t.Errorf("got %d handshakes, want 1", st.Handshakes.Started)
	}
	// A second restart works too.
	w.restart()
	w.awaitMedia(v, "again")
}

// Checks of both generations are answered until the new one is nominated. A restart
// that never completes leaves the session unchanged.
func TestRestartGenerations(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	r := openRaw(t, table)
	v := r.join()
	src := &source{}
	bindRaw(t, v, src)

	f := &negotiate.Fragment{UFrag: "restarted", Pwd: "abcdefghijklmnopqrstuvwx"}
	reply, tag, err := r.session.Restart(f)
	if err != nil {
		t.Fatal(err)
	}
	if again, tag2, err := r.session.Restart(f); err != nil || string(again) != string(reply) || tag2 != tag {
		t.Errorf("the same restart again: %s, %s, %v, want\n%s, %s", again, tag2, err, reply, tag)
	}
	fresh := func(reply []byte, remote string) checkOption {
		return checkOption{local: attribute(string(reply), "ice-ufrag"), remote: remote, pwd: attribute(string(reply), "ice-pwd")}
	}
	success := func(o checkOption) {
		t.Helper()
		if m := r.check(o); m.Type != stun.BindingSuccess {
			t.Errorf("got %v", m)
		}
	}
	success(checkOption{nominate: true})
	success(fresh(reply, f.UFrag))
	success(checkOption{nominate: true}) // the old generation works until the new one is nominated
	r.awaitMedia(v, src)

	// A second restart replaces one that has not completed.
	second := &negotiate.Fragment{UFrag: "restart2", Pwd: "abcdefghijklmnopqrstuvwx"}
	reply2, tag2, err := r.session.Restart(second)
	if err != nil || tag2 == tag {
		t.Fatalf("second restart: %s, %v", tag2, err)
	}
	silent := func(o checkOption) {
		t.Helper()
		before := table.Stats().Drops["unknown_ufrag"]
		r.write(r.build(o).Raw)
		testwait.Eventually(t, "silence", func() bool { return table.Stats().Drops["unknown_ufrag"] == before+1 })
	}
	silent(fresh(reply, f.UFrag))
	last := fresh(reply2, second.UFrag)
	last.nominate = true
	success(last)
	silent(checkOption{nominate: true})
	success(last)
	r.awaitMedia(v, src)

	r.session.Close(diagnosis.CauseKicked)
	r.ended(diagnosis.CauseKicked)
	if _, _, err := r.session.Restart(f); err == nil {
		t.Error("an ended session was restarted")
	}
	var code stun.ErrorCodeAttribute
	if m := r.check(last); code.GetFrom(m) != nil || code.Code != stun.CodeForbidden {
		t.Errorf("after the end: got %v, want 403", m)
	}
}

// When a viewer's address changes, as after NAT rebinding, only an authenticated
// nominating check moves its media.
func TestRebinding(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	r := openRaw(t, table)
	v := r.join()
	src := &source{}
	bindRaw(t, v, src)
	r.awaitMedia(v, src)
	old := r.sock
	r.sock = nil // keep it open
	r.rebind()
	r.check(checkOption{})
	fresh := r.sock
	r.sock = old
	r.awaitMedia(v, src) // not nominated
	forged := r.build(checkOption{nominate: true, pwd: "xxxxxxxxxxxxxxxxxxxxxxxx"})
	before := table.Stats().Checks["integrity"]
	if _, err := fresh.Write(forged.Raw); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "forged check", func() bool { return table.Stats().Checks["integrity"] == before+1 })
	r.awaitMedia(v, src) // forged
	r.sock = fresh
	r.check(checkOption{nominate: true})
	r.awaitMedia(v, src)
	if err := old.Close(); err != nil {
		t.Error(err)
	}
	// SRTCP and DTLS are accepted from the new address.
	r.report()
	_ = r.dtls.Close()
	r.ended(diagnosis.CausePeerClosed)
}
