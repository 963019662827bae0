package mutant

import (
	"encoding/binary"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// UDP traffic to the backend's TURN server passes through a relay like that for media.
// Faults change responses without signing them again, because the checks do not verify
// MESSAGE-INTEGRITY.

// turnReply is a response of the TURN server in transit to a client.
type turnReply struct {
	*stun.Message
	request *stun.Message
	lost    bool // drop the response
}

// turnFault returns a fault that edits the responses of the TURN server.
func turnFault(f func(*turnReply)) behaviour { return behaviour{relayed: f} }

var turnByUDP = regexp.MustCompile(`<turn:([0-9.]+:\d+)\?transport=udp>`)

// rewriteTURNLink points a Link to the backend's TURN server at the relay.
func (p *Proxy) rewriteTURNLink(link string) string {
	m := turnByUDP.FindStringSubmatch(link)
	if m == nil {
		return link
	}
	at, err := netip.ParseAddrPort(m[1])
	if err != nil {
		return link
	}
	p.turn.setTarget(at)
	return strings.Replace(link, m[1], p.turn.addr.String(), 1)
}

// passTURN forwards a TURN datagram and applies the fault to responses.
func (l *leg) passTURN(d *datagram) {
	fault := l.relay.proxy.fault.relayed
	m, err := d.message()
	switch {
	case d.up:
		if err == nil {
			l.request.Store(m)
		}
		l.toServer(d.data)
		return
	case fault == nil || err != nil || l.request.Load() == nil:
		l.toClient(d.data)
		return
	}
	r := &turnReply{Message: m, request: l.request.Load()}
	fault(r)
	if !r.lost {
		l.toClient(r.Raw)
	}
}

// refuses reports whether r is an error response with the given method and code.
func (r *turnReply) refuses(method stun.Method, code stun.ErrorCode) bool {
	var got stun.ErrorCodeAttribute
	return r.Type.Method == method && r.Type.Class == stun.ClassErrorResponse && got.GetFrom(r.Message) == nil && got.Code == code
}

// succeed turns an error response into a success response.
func (r *turnReply) succeed() {
	r.Type.Class = stun.ClassSuccessResponse
	r.WriteType()
}

// recode changes the code of an error.
func (r *turnReply) recode(code stun.ErrorCode) {
	if a, err := r.Get(stun.AttrErrorCode); err == nil && len(a) >= 4 {
		a[2], a[3] = byte(code/100), byte(code%100) // a aliases r.Raw
	}
}

// signed reports whether the request had credentials.
func (r *turnReply) signed() bool { return r.request.Contains(stun.AttrUsername) }

func turnFaults() map[string]behaviour {
	const noLogin = "requests cannot be signed without a nonce"
	return map[string]behaviour{
		"turn-challenge-400": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodAllocate, stun.CodeUnauthorized) && !r.signed() {
				r.recode(stun.CodeBadRequest)
			}
		}),
		"turn-without-nonce": turnFault(func(r *turnReply) {
			if !r.signed() {
				r.rename(stun.AttrNonce)
			}
		}).alsoFails(noLogin, "WHIP-TURN"),
		"turn-nonce-401": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodAllocate, stun.CodeStaleNonce) {
				r.recode(stun.CodeUnauthorized)
			}
		}),
		"turn-past-taken": turnFault(func(r *turnReply) {
			var name stun.Username
			if r.refuses(stun.MethodAllocate, stun.CodeUnauthorized) && name.GetFrom(r.request) == nil {
				until, _, _ := strings.Cut(name.String(), ":")
				if s, err := strconv.ParseInt(until, 10, 64); err == nil && s < time.Now().Unix() {
					r.succeed()
				}
			}
		}),
		"turn-lasts-a-day": turnFault(func(r *turnReply) {
			if a, err := r.Get(stun.AttrLifetime); err == nil && len(a) == 4 && binary.BigEndian.Uint32(a) > 0 {
				binary.BigEndian.PutUint32(a, 86400)
			}
		}),
		"turn-refresh-revives": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodRefresh, stun.CodeAllocMismatch) {
				r.succeed()
			}
		}),
		"turn-any-channel": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodChannelBind, stun.CodeBadRequest) {
				r.succeed()
			}
		}),
		"turn-open-relay": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodCreatePermission, stun.CodeForbidden) {
				r.succeed()
			}
		}),
		"turn-allocates-twice": turnFault(func(r *turnReply) {
			if r.refuses(stun.MethodAllocate, stun.CodeAllocMismatch) {
				r.succeed()
			}
		}),
		"turn-address-kept": turnFault(func(r *turnReply) { r.lost = r.Type.Method == stun.MethodBinding }),
		"turn-tcp-closed": {after: func(x *exchange) {
			for i, v := range x.reply.Values("Link") {
				if strings.Contains(v, "transport=tcp") {
					x.reply["Link"][i] = regexp.MustCompile(`:\d+\?`).ReplaceAllString(v, ":9?")
				}
			}
		}},
		"turn-wrong-credential": behaviour{after: func(x *exchange) {
			for i, v := range x.reply.Values("Link") {
				x.reply["Link"][i] = strings.Replace(v, `credential="`, `credential="x`, 1)
			}
		}}.alsoFails("no allocation succeeds", "WHIP-TURN"),
	}
}

// rename hides an attribute by changing its type to an unassigned one.
func (r *turnReply) rename(kind stun.AttrType) {
	for at := 20; at+4 <= len(r.Raw); at += 4 + (int(binary.BigEndian.Uint16(r.Raw[at+2:]))+3)&^3 {
		if stun.AttrType(binary.BigEndian.Uint16(r.Raw[at:])) == kind {
			binary.BigEndian.PutUint16(r.Raw[at:], 0xC0FE)
		}
	}
}
