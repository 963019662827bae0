package transport

import (
	"errors"
	"reflect"
	"unsafe"

	"github.com/pion/dtls/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/protect"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// connField is the offset of the DTLS connection in a webrtc.DTLSTransport. Pion exports
// neither the connection nor the SRTP keys.
type connField uintptr

// findConnField finds the field by its type. It fails if a release of pion has removed it.
func findConnField() (connField, error) {
	for f := range reflect.TypeFor[webrtc.DTLSTransport]().Fields() {
		if f.Type == reflect.TypeFor[*dtls.Conn]() {
			return connField(f.Offset), nil
		}
	}
	return 0, errors.New("session: this version of pion/webrtc is not supported: its DTLSTransport has no *dtls.Conn")
}

// read returns the connection of t. The caller must hold t's lock.
func (f connField) read(t *webrtc.DTLSTransport) *dtls.Conn {
	return *(**dtls.Conn)(unsafe.Add(unsafe.Pointer(t), f)) //nolint:gosec // findConnField has checked the type
}

// awaitKeys arranges for the mediaReceiver to get the SRTP keys, and runData the connection,
// when the handshake has completed, which includes the check of the fingerprint. active is the
// gateway's DTLS role.
func (p *Publisher) awaitKeys(active bool) {
	t := p.pc.SCTP().Transport()
	t.OnStateChange(func(state webrtc.DTLSTransportState) { // called with t's lock held
		if state != webrtc.DTLSTransportStateConnected {
			return
		}
		if err := p.startMedia(p.group.connField.read(t), active); err != nil {
			p.group.cfg.Log.Warn("cannot derive SRTP keys", "session", p.peer.SessionID, "err", err)
			p.session.End(diagnosis.CauseInternal)
		}
	})
}

func (p *Publisher) startMedia(conn *dtls.Conn, active bool) error {
	if conn == nil {
		return errors.New("session: no DTLS connection")
	}
	keys, err := extractKeys(conn, active)
	if err != nil {
		return err
	}
	d, err := protect.NewDecrypter(keys.Profile, keys.RemoteKey, keys.RemoteSalt)
	if err != nil {
		return err
	}
	if p.onChange != nil {
		state, err := stateOf(conn).MarshalBinary() // extractKeys has found a state
		if err != nil {
			return err
		}
		p.handshake.Store(&DTLSState{State: state, Active: active})
		p.noteChange()
	}
	p.media.start(d)
	p.dtls <- conn
	return nil
}
