package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// Record types and sizes of DTLS 1.2 (RFC 6347 section 4.1).
const (
	recordChangeCipher = 20
	recordAlert        = 21
	recordHandshake    = 22
	recordData         = 23
	recordHeader       = 13
	maxAlertRecord     = 128
)

const (
	// maxResumes limits the DTLS connections that are resumed concurrently.
	maxResumes = 64
	// resumeTimeout limits one resumption, which takes well under a millisecond on an
	// idle machine.
	resumeTimeout = 500 * time.Millisecond
	// resumeInterval is the minimum time between two resumptions for one viewer's
	// alerts, because a forged alert costs as much as a real one.
	resumeInterval = time.Second
)

// lateAlert holds an encrypted alert that arrived when no DTLS connection existed to
// decrypt it. Only the latest one is kept.
type lateAlert struct {
	record []byte
	busy   bool      // a goroutine is decrypting an alert
	next   time.Time // earliest time of the next resumption
}

// handleDTLS handles a datagram of DTLS records. It runs on the mux's read loop.
func (v *Viewer) handleDTLS(b []byte) {
	seen := inspectRecords(b)
	v.mu.Lock()
	if v.phase == phaseIdle && !v.active && b[0] == recordHandshake {
		v.requestHandshake() // as server, start on the ClientHello
	}
	var resend []byte
	switch v.phase {
	case phaseWaiting, phaseHandshaking:
		v.diag.ReceivedDTLS(b)
		if seen.data { // invalid during a handshake, and the DTLS stack would block until it is read
			v.group.mux.Drop(mux.DropDTLS)
			break
		}
		v.alerts.keep(seen.alert)
		if v.phase == phaseHandshaking {
			v.push(b) // the DTLS stack ignores duplicates
			break
		}
		v.bufferHello(b)
		v.group.limiter.evictStuck()
	case phaseDropping, phaseDropped:
		if v.pushData(b) {
			v.alerts.keep(seen.alert) // the association may end before the connection has read it
		} else {
			resend = v.handleLateRecords(seen)
		}
	case phaseIdle, phaseClosed:
		v.group.mux.Drop(mux.DropDTLS)
	}
	to, repeats := v.pair, v.repeats
	v.mu.Unlock()
	if resend == nil {
		return
	}
	_, _ = v.group.mux.Send(resend, to) // a failed write is like packet loss
	// The viewer has had no keys for the media so far. Replays are few, so later ones are left
	// to its own requests.
	if repeats == 1 {
		v.egress.RequestKeyframe()
	}
}

// handleLateRecords handles records that arrive after the handshake. An alert may be
// the viewer's close_notify. A repeated Finished message means that the viewer may have
// missed the gateway's last flight (RFC 6347 section 4.2.4). That flight is returned
// for the caller to resend unchanged, so that no record number is used for two
// different records. The caller holds v.mu.
func (v *Viewer) handleLateRecords(seen recordSummary) (resend []byte) {
	switch {
	case !seen.valid:
		v.group.mux.Drop(mux.DropDTLS)
	case seen.alert != nil:
		v.alerts.keep(seen.alert)
		if v.phase == phaseDropped {
			v.processAlert(time.Now())
		}
	case seen.finished && v.flight != nil && v.repeats < MaxRepeats:
		v.repeats++
		return v.flight
	case v.phase == phaseDropped:
		v.group.mux.Drop(mux.DropDTLS)
	}
	return nil
}

func (v *Viewer) push(b []byte) {
	if !v.handshake.pipe.Push(b, v.pair) {
		v.group.mux.Drop(mux.DropQueue)
	}
}

// keep saves an alert in case the connection is dropped before it has read it. The
// caller holds the viewer's lock.
func (a *lateAlert) keep(alert []byte) {
	if alert != nil {
		a.record = slices.Clone(alert)
	}
}

// recordSummary describes a DTLS datagram as far as is possible without keys.
type recordSummary struct {
	// valid is set if the datagram holds only records that a viewer may send after the
	// handshake. That excludes unencrypted alerts and application data, which can be
	// forged.
	valid    bool
	alert    []byte // the first encrypted alert
	finished bool   // there is an encrypted handshake message
	data     bool   // there is application data
}

func inspectRecords(b []byte) (seen recordSummary) {
	seen.valid = true
	for len(b) > 0 {
		size := len(b) + 1
		if len(b) >= recordHeader {
			size = recordHeader + int(binary.BigEndian.Uint16(b[11:]))
		}
		if len(b) < size {
			seen.valid = false
			return seen
		}
		epoch, body := binary.BigEndian.Uint16(b[3:]), b[recordHeader:size]
		switch {
		case b[0] == recordHandshake && epoch <= 1:
			seen.finished = seen.finished || epoch == 1
		case b[0] == recordChangeCipher && epoch == 0 && len(body) == 1 && body[0] == 1:
		case b[0] == recordAlert && epoch == 1 && size <= maxAlertRecord:
			if seen.alert == nil {
				seen.alert = b[:size]
			}
		default:
			seen.valid = false
			seen.data = seen.data || b[0] == recordData
		}
		b = b[size:]
	}
	return seen
}

// dropConn discards the DTLS connection and keeps only the state needed to resume it.
// Only the handshake goroutine calls it.
func (v *Viewer) dropConn(hs *handshake, conn *dtls.Conn) {
	state, _ := suspend(conn, hs.pipe) // an alert that has closed it is also in v.alerts
	v.mu.Lock()
	v.state, v.handshake = state, nil
	closed := v.phase == phaseClosed
	if !closed {
		v.phase = phaseDropped
		if v.data != nil && state != nil {
			v.startData()
		}
		v.processAlert(time.Now())
	}
	v.mu.Unlock()
	if closed { // Close ran meanwhile and left the alert to this goroutine
		v.sendCloseNotify()
	}
}

// processAlert decrypts the saved alert on a new goroutine. If a rate or concurrency
// limit prevents that, Sweep tries again later. The caller holds v.mu.
func (v *Viewer) processAlert(now time.Time) {
	a := &v.alerts
	if a.record == nil || a.busy || v.state == nil || now.Before(a.next) {
		return
	}
	select {
	case v.group.resumes <- struct{}{}:
	default:
		return
	}
	record := a.record
	a.record, a.busy, a.next = nil, true, now.Add(resumeInterval)
	v.group.wg.Go(func() {
		ended := v.decryptAlert(record)
		<-v.group.resumes
		v.mu.Lock()
		v.alerts.busy = false
		v.mu.Unlock()
		if ended {
			v.session.End(diagnosis.CausePeerClosed)
		}
	})
}

// decryptAlert passes a late alert to a resumed connection and reports whether it
// closed the connection.
func (v *Viewer) decryptAlert(record []byte) bool {
	v.resumeMu.Lock()
	defer v.resumeMu.Unlock()
	conn, p, err := v.resume(epochEncrypted)
	if err != nil {
		v.group.log.Warn("cannot resume DTLS", "session", v.peer.SessionID, "err", err)
		return false
	}
	v.mu.Lock()
	from := v.pair
	v.mu.Unlock()
	// Push only now, because an alert during the resumed handshake would fail it. The
	// pipe ends after this record, which makes Read return.
	p.Push(record, from)
	_ = conn.SetReadDeadline(time.Now().Add(resumeTimeout)) // never fails
	_, _ = conn.Read(make([]byte, 64))
	state, ended := suspend(conn, p) // it may have responded, which uses a record number
	v.mu.Lock()
	defer v.mu.Unlock()
	v.state, v.peerClosed = state, v.peerClosed || ended
	return ended
}

// sendCloseNotify resumes the dropped connection to send close_notify, unless the
// viewer has closed it. A dismissed viewer first gets a fatal alert.
func (v *Viewer) sendCloseNotify() {
	// Take the slot before resumeMu, as processAlert does. Otherwise this could hold
	// resumeMu while alerts that need it hold every slot.
	v.group.resumes <- struct{}{} // resumptions are short, so this wait is too
	defer func() { <-v.group.resumes }()
	v.resumeMu.Lock()
	defer v.resumeMu.Unlock()
	v.mu.Lock()
	silent, dismissed, pair := v.peerClosed || v.state == nil, v.dismissed, v.pair
	v.mu.Unlock()
	if silent {
		return
	}
	remoteEpoch := uint16(epochEncrypted)
	if dismissed {
		remoteEpoch = epochPlain
	}
	conn, p, err := v.resume(remoteEpoch)
	if err != nil {
		v.group.log.Warn("cannot resume DTLS", "session", v.peer.SessionID, "err", err)
		return
	}
	if dismissed {
		sendFatalAlert(conn, p, pair)
	}
	_ = conn.Close() // sends close_notify, best effort
}

// resume creates a short-lived connection from the saved state. The connection reads at
// most one datagram. The caller holds v.resumeMu, because the state includes the record
// numbers.
func (v *Viewer) resume(remoteEpoch uint16) (*dtls.Conn, *mux.Pipe, error) {
	p := mux.NewPipe(v.group.mux, 1, v.write)
	p.Limit = 1
	conn, err := v.resumeOn(p, remoteEpoch)
	return conn, p, err
}

// resumeOn creates a connection on p from the saved state. The caller holds v.resumeMu.
func (v *Viewer) resumeOn(p *mux.Pipe, remoteEpoch uint16) (*dtls.Conn, error) {
	v.mu.Lock()
	to, st := net.UDPAddrFromAddrPort(v.pair), v.state
	v.mu.Unlock()
	if st == nil {
		return nil, errors.New("session: resume DTLS: no state was saved")
	}
	st, err := rewind(st, remoteEpoch)
	if err != nil {
		return nil, fmt.Errorf("session: resume DTLS: %w", err)
	}
	return resumeConn(st, p, to, v.group.dtls)
}

// resumeConn creates a connection on p from the state of a finished handshake.
func resumeConn(st *dtls.State, p *mux.Pipe, to net.Addr, options dtlsOptions) (*dtls.Conn, error) {
	conn, err := dtls.ResumeWithOptions(st, p, to, options.shared...)
	if err != nil {
		return nil, fmt.Errorf("session: resume DTLS: %w", err)
	}
	// This sends nothing, because the state is that of a finished handshake.
	ctx, cancel := context.WithTimeout(context.Background(), resumeTimeout) //nolint:forbidigo // short internal work that belongs to no request
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		p.Mute()
		_ = conn.Close() // muted, so nothing is sent
		return nil, fmt.Errorf("session: resume DTLS: %w", err)
	}
	return conn, nil
}
