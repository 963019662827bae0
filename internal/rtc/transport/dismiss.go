package transport

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// Dismiss makes the viewer's end visible to a player that ignores close_notify. The next check on the
// selected pair ends the session with CauseConsentLost, and Close sends a fatal alert and 403.
// Dismiss reports false if the viewer is not connected, so that there is no check to wait for.
func (v *Viewer) Dismiss() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.dismissed = true
	return v.phase == phaseDropping || v.phase == phaseDropped
}

// refusal is the 403 for a dismissed viewer's last check. It follows the alert, because Chromium reads
// nothing from a refused pair, and ICE fails only once all other pairs have timed out.
type refusal struct {
	response []byte
	to       netip.AddrPort
	local    netip.Addr
}

// refuseCheck reports whether an authentic check ends a dismissed viewer, and if so keeps its response
// for Close. A check on another pair does not, because the player would keep using the selected one.
func (v *Viewer) refuseCheck(r *mux.Responder, g *mux.Generation, from netip.AddrPort) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.dismissed || from != v.pair {
		return false
	}
	v.refusal = &refusal{response: slices.Clone(r.Forbid(g)), to: from, local: r.Destination}
	return true
}

// Revoke makes the checks that arrive after Close get 403. Call it before Close.
func (v *Viewer) Revoke() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.firstCheck.Load() != 0 {
		v.group.mux.Revoke(v.current)
	}
}

// sendFatalAlert makes a connection that was resumed with epochPlain send an encrypted fatal alert. Pion
// has no method for that, but responds with one to application data that is not encrypted.
func sendFatalAlert(conn *dtls.Conn, p *mux.Pipe, from netip.AddrPort) {
	p.Push([]byte{recordData, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0}, from)
	_ = conn.SetReadDeadline(time.Now().Add(resumeTimeout)) // never fails
	_, _ = conn.Read(make([]byte, 1))                       // returns an error once the alert is sent
}

// Dismiss stops answering the checks of a publisher that gets no close_notify, and keeps receiving its
// media. It then gives up after its own timeout. Dismiss reports false, and does nothing, for
// other publishers and for one that is not connected.
func (p *Publisher) Dismiss() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.up || !p.route.SuppressCloseNotify {
		return false
	}
	p.route.IgnoreChecks()
	return true
}
