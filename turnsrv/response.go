package turnsrv

import (
	"github.com/pion/stun/v4"
)

// classMask selects the class bits of a message type, and classError is the error
// response class.
const (
	classMask  = 0x0110
	classError = 0x0110
)

// fixResponse returns pion's response b, corrected to follow RFC 8656. pion sends 400
// for invalid credentials, 401 for a refused channel and no error code for a refused
// permission, and it does not sign error responses.
func (r *request) fixResponse(b []byte) []byte {
	if !isMessage(b) || messageType(b)&classMask != classError {
		return b
	}
	pionCode := stun.ErrorCode(0)
	if v := attribute(b, uint16(stun.AttrErrorCode)); len(v) >= 4 {
		pionCode = stun.ErrorCode(int(v[2])*100 + int(v[3]))
	}
	code := r.code
	if code == 0 {
		code = pionCode
	}
	switch {
	case code == 0:
		code = stun.CodeBadRequest
	case code == pionCode && (!r.verified || code == stun.CodeUnknownAttribute):
		return b // includes responses that carry a new nonce
	}
	if out := r.errorResponse(code); out != nil {
		return out
	}
	return b
}

// errorResponse builds an error response to r. It returns nil if that fails.
func (r *request) errorResponse(code stun.ErrorCode) []byte {
	var id [stun.TransactionIDSize]byte
	copy(id[:], r.message[8:])
	attributes := []stun.Setter{
		stun.NewTransactionIDSetter(id), stun.NewType(methodOf(r.message), stun.ClassErrorResponse), code,
	}
	switch {
	case code == stun.CodeUnauthorized:
		// The nonce is valid, because pion checks it before the credentials.
		attributes = append(attributes, stun.NewRealm(realm), stun.NewNonce(string(attribute(r.message, uint16(stun.AttrNonce)))))
	case r.verified:
		attributes = append(attributes, stun.MessageIntegrity(r.key))
	}
	m, err := stun.Build(attributes...)
	if err != nil {
		return nil
	}
	return m.Raw
}

func methodOf(b []byte) stun.Method {
	var t stun.MessageType
	t.ReadValue(messageType(b))
	return t.Method
}

// sendMismatch sends 437 (Allocation Mismatch) to a client without an allocation, which
// pion would ignore. A request with an invalid signature gets no response.
func (pc *packetConn) sendMismatch(b []byte) {
	name := string(attribute(b, uint16(stun.AttrUsername)))
	key := pc.server.keyOf(name)
	if key == nil || !signedBy(b, key) {
		pc.server.count.refused[RefusedLogin].Add(1)
		return
	}
	pc.server.count.refused[RefusedUnknown].Add(1)
	pc.request.name, pc.request.key, pc.request.verified = name, key, true
	if out := pc.request.errorResponse(stun.CodeAllocMismatch); out != nil {
		pc.transport.write(out, pc.request.from, pc.request.local)
	}
}
