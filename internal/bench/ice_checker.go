package bench

import (
	"encoding/binary"
	"net/netip"

	"github.com/pion/stun/v4"
)

// hostPriority is the priority of the peer-reflexive candidate that a check would
// create (RFC 8445 section 7.1.1).
const hostPriority = 110<<24 | 65535<<8 | 255

// checker builds and answers the connectivity checks of one viewer. The viewer is the
// controlling agent and nominates with its first check.
type checker struct {
	ufrag, pwd             string // local credentials
	remoteUfrag, remotePwd string
	tieBreaker             uint64
	sent                   [stun.TransactionIDSize]byte // transaction ID of the last check
}

// request builds the next Binding request.
func (c *checker) request() ([]byte, error) {
	m, err := stun.Build(
		stun.TransactionID, stun.BindingRequest,
		stun.NewUsername(c.remoteUfrag+":"+c.ufrag),
		stun.RawAttribute{Type: stun.AttrPriority, Value: binary.BigEndian.AppendUint32(nil, hostPriority)},
		stun.RawAttribute{Type: stun.AttrICEControlling, Value: binary.BigEndian.AppendUint64(nil, c.tieBreaker)},
		stun.RawAttribute{Type: stun.AttrUseCandidate},
		stun.NewShortTermIntegrity(c.remotePwd), stun.Fingerprint,
	)
	if err != nil {
		return nil, err
	}
	c.sent = m.TransactionID
	return m.Raw, nil
}

// handle processes a STUN message from the server. It reports whether the message is a
// success response to the last check, and returns the reply to send if it is a valid
// Binding request.
func (c *checker) handle(raw []byte, from netip.AddrPort) (success bool, reply []byte) {
	m := &stun.Message{Raw: raw}
	if m.Decode() != nil {
		return false, nil
	}
	switch m.Type {
	case stun.BindingSuccess:
		return m.TransactionID == c.sent && stun.NewShortTermIntegrity(c.remotePwd).Check(m) == nil, nil
	case stun.BindingRequest:
		if stun.NewShortTermIntegrity(c.pwd).Check(m) != nil {
			return false, nil
		}
		r, err := stun.Build(
			stun.NewTransactionIDSetter(m.TransactionID), stun.BindingSuccess,
			&stun.XORMappedAddress{IP: from.Addr().AsSlice(), Port: int(from.Port())},
			stun.NewShortTermIntegrity(c.pwd), stun.Fingerprint,
		)
		if err == nil {
			return false, r.Raw
		}
	}
	return false, nil
}
