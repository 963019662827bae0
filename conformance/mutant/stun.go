package mutant

import (
	"net"
	"slices"

	"github.com/pion/stun/v4"
)

// forge sends the client a success response to a check, signed with pwd unless that is
// empty.
func (d *datagram) forge(pwd string) {
	m, err := d.message()
	if err != nil {
		return
	}
	setters := []stun.Setter{
		stun.NewTransactionIDSetter(m.TransactionID), stun.BindingSuccess,
		&stun.XORMappedAddress{IP: net.IP(d.leg.client.Addr().AsSlice()), Port: int(d.leg.client.Port())},
	}
	if pwd != "" {
		setters = append(setters, stun.NewShortTermIntegrity(pwd))
	}
	if answer, err := stun.Build(append(setters, stun.Fingerprint)...); err == nil {
		d.leg.toClient(answer.Raw)
	}
}

// mapped returns the response with XOR-MAPPED-ADDRESS changed from the relay's address
// to the client's, and signed again. Error responses and those signed with an unknown
// password are returned unchanged.
func (d *datagram) mapped() []byte {
	m, err := d.message()
	if err != nil || !m.Contains(stun.AttrXORMappedAddress) {
		return d.data
	}
	f := d.session().snapshot()
	for _, pwd := range []string{f.pwd, f.formerPwd} {
		if pwd == "" || !d.isAuthentic(pwd) {
			continue
		}
		out, err := stun.Build(stun.NewTransactionIDSetter(m.TransactionID), m.Type,
			&stun.XORMappedAddress{IP: net.IP(d.leg.client.Addr().AsSlice()), Port: int(d.leg.client.Port())},
			attributesExcept(m, stun.AttrXORMappedAddress), stun.NewShortTermIntegrity(pwd), stun.Fingerprint)
		if err == nil {
			return out.Raw
		}
	}
	return d.data
}

// attributes is a stun.Setter that copies raw attributes into a message.
type attributes []stun.RawAttribute

func (list attributes) AddTo(m *stun.Message) error {
	for _, a := range list {
		m.Add(a.Type, a.Value)
	}
	return nil
}

// attributesExcept returns the attributes of m without the given types,
// MESSAGE-INTEGRITY and FINGERPRINT.
func attributesExcept(m *stun.Message, except ...stun.AttrType) attributes {
	except = append(except, stun.AttrMessageIntegrity, stun.AttrFingerprint)
	return slices.DeleteFunc(slices.Clone(attributes(m.Attributes)), func(a stun.RawAttribute) bool { return slices.Contains(except, a.Type) })
}

// has reports whether the STUN message has the attribute.
func (d *datagram) has(a stun.AttrType) bool {
	m, err := d.message()
	return err == nil && m.Contains(a)
}

// isAuthentic reports whether the message has a valid MESSAGE-INTEGRITY for pwd and no
// invalid FINGERPRINT.
func (d *datagram) isAuthentic(pwd string) bool {
	m, err := d.message()
	return err == nil && stun.NewShortTermIntegrity(pwd).Check(m) == nil &&
		(!m.Contains(stun.AttrFingerprint) || stun.Fingerprint.Check(m) == nil)
}

// rewrite forwards a check to the server with another username and a new signature,
// omitting the attributes in drop.
func (d *datagram) rewrite(username, pwd string, drop ...stun.AttrType) {
	m, err := d.message()
	if err != nil {
		return
	}
	out, err := stun.Build(stun.NewTransactionIDSetter(m.TransactionID), m.Type, stun.NewUsername(username),
		attributesExcept(m, append(drop, stun.AttrUsername)...), stun.NewShortTermIntegrity(pwd), stun.Fingerprint)
	if err == nil {
		d.leg.toServer(out.Raw)
	}
}

// check sends a connectivity check to the client, which a lite server never does. Its tiebreaker
// is zero, so the client wins a role conflict. If it lost, nobody would nominate a pair.
func (l *leg) check(f sessionState, role stun.AttrType) {
	out, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername(f.remoteUfrag+":"+f.ufrag),
		stun.RawAttribute{Type: role, Value: make([]byte, 8)}, stun.NewShortTermIntegrity(f.remotePwd), stun.Fingerprint)
	if err == nil {
		l.toClient(out.Raw)
	}
}
