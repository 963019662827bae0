package events

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
)

// pump sends a listener's events to a client, with keepalives while there are none.
type pump struct {
	listener *Listener
	gone     <-chan struct{} // closed when the client disconnects
	expired  <-chan struct{} // closed when the client may no longer listen; may be nil
	replies  <-chan []byte   // replies to the client's commands; may be nil

	// These return false if the client is unreachable.
	send      func([]*frame) bool
	reply     func([]byte) bool
	keepalive func() bool

	abort func() // makes a blocked send fail
}

// write sends a batch's frames, and charges those that the log does not hold meanwhile. It returns
// false if the client is unreachable or has to give way.
func (p *pump) write(frames []*frame) bool {
	var snapshot *frame
	var snapshotBytes, transientBytes int
	for _, f := range frames {
		if f.kind == Snapshot {
			snapshot, snapshotBytes = f, len(f.text)
		} else if f.seq == 0 {
			transientBytes += len(f.text)
		}
	}
	releaseSnapshot, err := p.listener.chargeWrite(snapshot, snapshotBytes, p.abort)
	if err != nil {
		return false
	}
	defer releaseSnapshot()
	releaseTransient, err := p.listener.chargeWrite(p, transientBytes, p.abort)
	if err != nil {
		return false
	}
	defer releaseTransient()
	return p.send(frames)
}

// endReason is the reason why a pump stopped.
type endReason int

const (
	endLost      endReason = iota // the client left or is unreachable
	endRoom                       // the log has ended
	endExpired                    // the client may no longer listen
	endClosed                     // the hub is closed
	endMoved                      // the log has moved; the client should reconnect
	endDismissed                  // the participant has left, or has opened another stream
)

// run sends events until the stream ends. If the hub was closed or the participant was
// removed, it first sends the remaining events, which report the cause.
func (p *pump) run() endReason {
	reason := p.follow()
	l := p.listener
	if reason == endExpired && (l.expires.IsZero() || time.Now().Before(l.expires)) {
		l.leave(CauseRevoked)
	}
	for more := reason == endClosed || reason == endExpired && l.isDismissed(); more; {
		batch, err := p.listener.Take()
		if err != nil || len(batch.frames) > 0 && !p.write(batch.frames) {
			return endLost
		}
		if batch.Ended {
			return endRoom
		}
		more = batch.More == nil && !batch.Moved && !batch.dismissed
	}
	return reason
}

// follow sends events until there is a reason to stop.
func (p *pump) follow() endReason {
	idle := time.NewTicker(eventstream.KeepaliveInterval)
	defer idle.Stop()
	pause := time.NewTimer(time.Hour)
	defer pause.Stop()
	var nextWrite time.Time
	for {
		batch, err := p.listener.Take()
		if err != nil {
			return endLost
		}
		if len(batch.frames) > 0 {
			idle.Reset(eventstream.KeepaliveInterval)
			if !p.write(batch.frames) {
				return endLost
			}
		}
		if len(batch.frames) > 0 || batch.advanced {
			nextWrite = time.Now().Add(minWriteInterval)
			if batch.More == nil {
				nextWrite = time.Now().Add(backlogInterval)
			}
		}
		if batch.Ended {
			return endRoom
		}
		if batch.Moved {
			return endMoved
		}
		if batch.dismissed {
			return endDismissed
		}
		if batch.More != nil {
			if reason, ok := wait(p, batch.More, p.listener.mail, idle.C); !ok {
				return reason
			}
		}
		// Wait out the write interval only when there is something to send. Most events
		// arrive alone, and then no timer has to fire.
		if gap := time.Until(nextWrite); gap > 0 {
			pause.Reset(gap)
			if reason, ok := wait(p, pause.C, nil, idle.C); !ok {
				return reason
			}
		}
	}
}

// wait sends replies and keepalives until next or mail is ready, and then returns
// true. Otherwise it returns the reason to stop.
func wait[T any](p *pump, next <-chan T, mail <-chan struct{}, idle <-chan time.Time) (reason endReason, ok bool) {
	for {
		select {
		case <-next:
			return 0, true
		case <-mail:
			return 0, true
		case text := <-p.replies:
			if !p.reply(text) {
				return endLost, false
			}
		case <-idle:
			if !p.keepalive() {
				return endLost, false
			}
		case <-p.expired:
			return endExpired, false
		case <-p.listener.Closing():
			return endClosed, false
		case <-p.gone:
			return endLost, false
		}
	}
}
