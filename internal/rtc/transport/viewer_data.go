package transport

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

const dataQueue = 128 // datagrams queued for one viewer's association

// viewerData is the state of a viewer whose answer accepted data channels. Such a viewer
// resumes its DTLS connection after the handshake, and keeps it for as long as the SCTP
// association lasts.
type viewerData struct {
	channels *channelSet
	// The viewer's mutex guards these fields.
	pipe   *mux.Pipe // receives the DTLS records; nil while there is no connection
	cancel func()    // ends the association; nil before it starts
	done   chan struct{}
}

// startData starts the goroutine of the association. The caller holds v.mu.
func (v *Viewer) startData() {
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // it belongs to no request; Close cancels it
	v.data.cancel, v.data.done = cancel, make(chan struct{})
	v.alerts.busy = true // the connection reads the alerts itself
	v.group.wg.Go(func() {
		defer close(v.data.done)
		defer cancel()
		if v.runData(ctx) {
			v.session.End(diagnosis.CausePeerClosed)
		}
	})
}

// stopData ends the association and waits until the connection's state is saved. The
// viewer is in phaseClosed, so that no association can start.
func (v *Viewer) stopData() {
	if v.data != nil && v.data.cancel != nil {
		v.data.cancel()
		<-v.data.done
	}
}

// pushData passes a datagram to the connection of the association. It returns false if
// there is none, or if the datagram has other records than encrypted data and alerts. The
// caller holds v.mu.
func (v *Viewer) pushData(b []byte) bool {
	if v.data == nil || v.data.pipe == nil {
		return false
	}
	for rest := b; len(rest) > 0; {
		if len(rest) < recordHeader || rest[0] != recordData && rest[0] != recordAlert || binary.BigEndian.Uint16(rest[3:]) != 1 {
			return false
		}
		size := recordHeader + int(binary.BigEndian.Uint16(rest[11:]))
		if size > len(rest) {
			return false
		}
		rest = rest[size:]
	}
	if !v.data.pipe.Push(b, v.pair) {
		v.group.mux.Drop(mux.DropQueue)
	}
	return true
}

// runData serves data channels on a resumed connection, and then drops the connection
// again. It reports whether the viewer closed it.
func (v *Viewer) runData(ctx context.Context) (peerClosed bool) {
	v.resumeMu.Lock()
	defer v.resumeMu.Unlock()
	pipe := mux.NewPipe(v.group.mux, dataQueue, v.write)
	conn, err := v.resumeOn(pipe, epochEncrypted) //nolint:contextcheck // it does not wait for the network
	if err != nil {
		v.group.log.Warn("cannot resume DTLS", "session", v.peer.SessionID, "err", err)
		v.session.End(diagnosis.CauseInternal)
		return false
	}
	v.mu.Lock()
	v.data.pipe = pipe
	if v.alerts.record != nil {
		v.pushData(v.alerts.record)
	}
	v.mu.Unlock()

	v.data.channels.serveAssociation(ctx, conn, v.group.log, v.peer.SessionID)

	state, peerClosed := suspend(conn, pipe)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.data.pipe, v.alerts.busy, v.peerClosed, v.state = nil, false, peerClosed, state
	if !peerClosed && v.phase == phaseDropped {
		v.processAlert(time.Now()) //nolint:contextcheck // it does not wait for the network
	}
	return peerClosed
}
