package restart

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// The names of records. An upgrade is a restart, so each release reads those of the one before.
const (
	heartbeatFile = "heartbeat"
	sessionPrefix = "session-"
	packetsPrefix = "packets-" // see Store.writePackets
	roomPrefix    = "room-"    // its record is an events.Moved
)

func sessionFile(publicID string) string { return sessionPrefix + publicID }

// roomFile returns a name that is distinct also where the file system ignores case.
func roomFile(room string) string {
	sum := sha256.Sum256([]byte(room))
	return roomPrefix + hex.EncodeToString(sum[:12])
}

// sessionRecord is the part of a WHIP session that rarely changes.
type sessionRecord struct {
	Session   session.Saved         `json:"session"`
	Admission access.SavedAdmission `json:"admission"`
	Muted     sfu.Muted             `json:"muted"`
	Media     netip.AddrPort        `json:"media"`  // the node's media address
	Ranges    uint32                `json:"ranges"` // nodeState.Ranges before the session was first resumed
}

// heartbeat is rewritten while the node has WHIP sessions.
type heartbeat struct {
	// Sessions has the progress by public ID. The record of any other session is obsolete.
	Sessions   map[string]transport.Progress `json:"sessions"`
	Unrecorded []string                      `json:"unrecorded"` // see Config.Unrecorded
	// Stopped is set by an orderly stop, after which the rooms' records have the last event numbers.
	Stopped bool `json:"stopped"`
}
