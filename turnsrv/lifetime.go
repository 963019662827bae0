package turnsrv

import (
	"encoding/binary"

	"github.com/pion/stun/v4"
)

// defaultLifetime is the shortest lifetime of an allocation, in seconds (RFC 8656
// sections 7.2 and 8.2).
const defaultLifetime = 600

// raiseLifetime rewrites a request that asks for less than the default lifetime,
// which pion would grant. A Refresh with 0 still deletes the allocation. Only a
// correctly signed request is changed and signed again; its length stays the same.
func (pc *packetConn) raiseLifetime() {
	b := pc.request.message
	kind, lifetime := messageType(b), attribute(b, uint16(stun.AttrLifetime))
	if kind != allocateRequest && kind != refreshRequest || len(lifetime) != 4 {
		return
	}
	if requested := binary.BigEndian.Uint32(lifetime); requested >= defaultLifetime || requested == 0 && kind == refreshRequest {
		return
	}
	name := string(attribute(b, uint16(stun.AttrUsername)))
	key := pc.server.keyOf(name)
	if a := pc.allocationOf(pc.request.from); a != nil && a.name == name {
		key = a.key // valid after the credentials have expired
	}
	original := stun.Message{Raw: b}
	if key == nil || !signedBy(b, key) || original.Decode() != nil {
		return
	}
	raised := stun.Message{Type: original.Type, TransactionID: original.TransactionID}
	raised.WriteHeader()
	signed := false
	for _, a := range original.Attributes {
		switch {
		case a.Type == stun.AttrLifetime && len(a.Value) == 4:
			raised.Add(a.Type, binary.BigEndian.AppendUint32(nil, defaultLifetime))
		case a.Type == stun.AttrMessageIntegrity && !signed:
			signed = stun.MessageIntegrity(key).AddTo(&raised) == nil
		default: // including FINGERPRINT, which pion does not check
			raised.Add(a.Type, a.Value)
		}
	}
	if signed && len(raised.Raw) == len(b) {
		copy(b, raised.Raw)
	}
}
