package mux

import (
	"bytes"
	stdhmac "crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"strings"
)

// A ufrag consists of a tag that identifies the process, and 80 random bits (RFC 8839 section 5.4).
const (
	tagLength   = 4
	ufragLength = tagLength + 16
)

// issuer derives ICE passwords from their ufrags, so that a later process with the same secret can
// authenticate the checks of sessions of which it knows nothing else.
type issuer struct {
	secret []byte
	tag    string
}

func newIssuer() issuer {
	return issuer{secret: []byte(rand.Text()), tag: strings.ToLower(rand.Text()[:tagLength])}
}

func (i issuer) credentials(ufrag string) Credentials {
	mac := stdhmac.New(sha256.New, i.secret)
	mac.Write([]byte(ufrag))
	return Credentials{UFrag: ufrag, Pwd: hex.EncodeToString(mac.Sum(nil)[:16])}
}

// SetSecret replaces the random secret of NewCredentials by one that outlives the process. Call it
// before Run.
func (m *Mux) SetSecret(secret []byte) { m.issuer.secret = secret }

// NewCredentials returns ICE credentials for the gateway.
func (m *Mux) NewCredentials() Credentials {
	return m.issuer.credentials(m.issuer.tag + strings.ToLower(rand.Text()[:ufragLength-tagLength]))
}

// refuseEarlier responds with 403 to the decoded check if an earlier process has issued its
// credentials. It reports whether it has.
func (m *Mux) refuseEarlier(r *Responder, from netip.AddrPort) bool {
	if len(r.Local) != ufragLength || bytes.HasPrefix(r.Local, []byte(m.issuer.tag)) {
		return false
	}
	local := m.issuer.credentials(string(r.Local))
	return m.forbid(r, NewGeneration(local, Credentials{UFrag: string(r.Remote)}), from)
}
