package session_test

import (
	"testing"
	"time"

	"github.com/pion/stun/v4"
)

// A viewer without a publisher gets one keepalive per interval (RFC 8445 section 11). A
// check response also resets the interval.
func TestWaitingViewerIsKeptAlive(t *testing.T) {
	r := openRaw(t, newTable(t, nil))
	r.join()
	now := time.Now()
	r.session.KeepAlive(now) // join's check has just been answered
	r.session.KeepAlive(now.Add(11 * time.Second))
	r.session.KeepAlive(now.Add(12 * time.Second)) // just sent
	select {
	case m := <-r.responses:
		if want := stun.NewType(stun.MethodBinding, stun.ClassIndication); m.Type != want {
			t.Errorf("got %v, want %v", m.Type, want)
		}
	case <-time.After(waitTimeout):
		t.Fatal("nothing was sent")
	}
	if m := r.check(checkOption{}); m.Type != stun.BindingSuccess { // the next message must be the response, not a second indication
		t.Errorf("got %v, want a response", m.Type)
	}
}
