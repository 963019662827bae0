package direct

import "time"

// holdTime is the minimum time from a change of mode to a voluntary one.
const holdTime = time.Minute

// Modes of a room, and paths of a publication to one receiver.
const (
	modeDirect  = "direct"
	modeGateway = "gateway"
)

// Reasons why a room's media goes through the gateway.
const (
	reasonOff       = "off"       // the room's setting
	reasonRecording = "recording" // running or automatic
	reasonHLS       = "hls"
	reasonMix       = "mix"
	reasonMuted     = "muted"    // only the gateway can enforce a moderator's mute
	reasonViewer    = "viewer"   // a WHEP viewer that is not a participant, or a destination
	reasonSize      = "size"     // more participants than the limit
	reasonNetwork   = "network"  // the limit is 1
	reasonHold      = "hold"     // the last change is less than holdTime ago
	reasonNoPeers   = "no-peers" // no participant has offered direct connections
)

// decision is the mode of a room, with the history that its hysteresis needs. The zero
// value is that of a room whose call has not begun.
type decision struct {
	direct   bool
	reason   string // "" if direct
	limit    int
	changed  time.Time // of the mode
	measured bool      // an uplink has been known, so the limit is more than a default
}

// next returns the decision for a call of the given size. A blocker is a reason that
// requires the gateway, or "".
//
// A blocker, or a participant beyond the limit, moves the media to the gateway at once.
// Every other change is voluntary and waits for holdTime.
func (d decision) next(now time.Time, c conditions, size int, blocker string) decision {
	first := d.changed.IsZero()
	mayChange := first || now.Sub(d.changed) >= holdTime
	n := decision{reason: blocker, limit: c.limit(), changed: d.changed, measured: d.measured || c.uplink > 0}
	if firstUplink := n.measured && !d.measured; !first && !firstUplink && n.limit > d.limit {
		n.limit = max(d.limit, c.discounted().limit())
	}
	if d.direct && !mayChange && size <= d.limit {
		n.limit = max(n.limit, size) // worse conditions apply to newcomers only, for now
	}
	switch {
	case blocker != "":
	case size > n.limit && n.limit == 1:
		n.reason = reasonNetwork
	case size > n.limit:
		n.reason = reasonSize
	case !d.direct && !mayChange:
		n.reason = reasonHold
	default:
		n.direct = true
	}
	if first || n.direct != d.direct {
		n.changed = now
	}
	return n
}

func (d decision) mode() string {
	if d.direct {
		return modeDirect
	}
	return modeGateway
}
