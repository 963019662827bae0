package session_test

import (
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A viewer's close_notify ends the session, both before and after the gateway drops the
// DTLS connection.
func TestViewerSendsCloseNotify(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	for name, report := range map[string]bool{"kept": false, "dropped": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := openRaw(t, table)
			r.join()
			if report {
				r.report()
			}
			_ = r.dtls.Close()
			r.ended(diagnosis.CausePeerClosed)
		})
	}
	for name, o := range map[string]viewerOptions{"pion": {}, "pion, as DTLS server": {offer: passive}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := view(t, table, o)
			w.awaitMedia(w.awaitConnected(), "hello")
			if err := w.pc.Close(); err != nil {
				t.Error(err)
			}
			w.ended(diagnosis.CausePeerClosed)
		})
	}
}

// The gateway sends close_notify when a session ends, both before and after it drops
// the DTLS connection.
func TestGatewaySendsCloseNotify(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	for name, report := range map[string]bool{"kept": false, "dropped": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := openRaw(t, table)
			r.join()
			if report {
				r.report()
			}
			r.session.Close(diagnosis.CauseKicked)
			r.awaitCloseNotify()
			r.ended(diagnosis.CauseKicked)
		})
	}
	for name, o := range map[string]viewerOptions{"pion": {}, "pion, as DTLS server": {offer: passive}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := view(t, table, o)
			w.awaitConnected()
			w.transport(webrtc.DTLSTransportStateConnected) // pion can miss an alert before that
			w.session.Close(diagnosis.CauseDeleted)
			w.transport(webrtc.DTLSTransportStateClosed)
			w.ended(diagnosis.CauseDeleted)
			if i := w.session.Info(); i.State != "ended" || i.Cause != diagnosis.CauseDeleted {
				t.Errorf("got %+v", i)
			}
		})
	}
}

// No record that can be forged without the keys ends a session.
func TestForgedRecords(t *testing.T) {
	t.Parallel()
	table := newTable(t, nil)
	r := openRaw(t, table)
	r.join()
	plainAlert := []byte{21, 254, 253, 0, 0, 0, 0, 0, 0, 0, 99, 0, 2, 1, 0}
	fatal := []byte{21, 254, 253, 0, 0, 0, 0, 0, 0, 0, 99, 0, 2, 2, 40}
	data := []byte{23, 254, 253, 0, 0, 0, 0, 0, 0, 0, 99, 0, 1, 0}
	badChange := []byte{20, 254, 253, 0, 0, 0, 0, 0, 0, 0, 99, 0, 1, 2}
	hello := []byte{22, 254, 253, 0, 0, 0, 0, 0, 0, 0, 99, 0, 1, 0}
	short := []byte{21, 254, 253, 0, 1, 0, 0, 0, 0, 0, 99, 0, 200}
	behind := append(append([]byte(nil), hello...), plainAlert...)
	forged := append([]byte{21, 254, 253, 0, 1, 0, 0, 0, 0, 0, 99, 0, 26}, make([]byte, 26)...)

	refused := func(b []byte) {
		t.Helper()
		before := table.Stats().Drops["dtls_refused"]
		r.write(b)
		testwait.Eventually(t, "refused", func() bool { return table.Stats().Drops["dtls_refused"] == before+1 })
	}
	for _, b := range [][]byte{plainAlert, fatal, data, badChange, short, behind} {
		refused(b)
	}
	r.write(forged) // fails decryption
	r.report()
	for _, b := range [][]byte{plainAlert, fatal, data, badChange, short, hello} {
		refused(b)
	}
	for range 50 { // causes at most one resumption per second
		r.write(forged)
	}
	r.check(checkOption{}) // the read loop handles it after the forged records
	if len(r.closed) != 0 {
		t.Fatal("a forged record ended the session")
	}
	_ = r.dtls.Close()
	r.ended(diagnosis.CausePeerClosed) // the sweeper retries the rate-limited alert
}
