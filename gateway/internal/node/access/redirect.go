package access

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// RedirectPrefix starts every redirect ticket.
	RedirectPrefix = "v1."
	// KeyPropagation is the age at which a new key is assumed to have reached all nodes.
	KeyPropagation = 2 * time.Second

	ticketLife = 30 * time.Second
	ticketSkew = 10 * time.Second // tolerated difference between the clocks of nodes
	maxTicket  = 8 << 10          // bytes
)

// Target is what an offer asks for.
type Target struct {
	Room        string     `json:"room"`
	Publication string     `json:"pub,omitempty"`
	Action      auth.Grant `json:"act"`
}

// ticket is the signed content of a redirect ticket. It contains no secret.
type ticket struct {
	Target
	Node  string `json:"node"`
	Hops  int    `json:"hops"`
	Until int64  `json:"exp"` // Unix milliseconds, like the other times
	Nonce string `json:"nonce"`
	// Incarnation is that of Node, as the issuer knew it.
	Incarnation uint64 `json:"inc,omitempty"`

	Identity  string   `json:"sub,omitempty"`
	Name      string   `json:"name,omitempty"`
	TokenID   string   `json:"jti,omitempty"`
	Issued    int64    `json:"tiat,omitempty"`
	Expires   int64    `json:"texp,omitempty"`
	Moderates bool     `json:"mod,omitempty"`
	Lineage   *lineage `json:"lineage,omitempty"`
}

// Redirects issues and redeems redirect tickets. Clients drop the Authorization
// header when they follow a redirect to another origin, and a token does not belong
// in a URL. A ticket carries the principal instead: for one offer, to one node, once.
type Redirects struct {
	authority *Authority
	keys      func() []cluster.Key
	node      string
	started   time.Time

	mu    sync.Mutex           // guards the fields below
	used  map[string]time.Time // expiry of redeemed tickets, by nonce
	swept time.Time
}

// Issue returns a ticket for another node, or false if no key has reached all nodes yet.
func (r *Redirects) Issue(p Principal, target Target, node string, hops int) (string, bool) {
	member, _ := r.authority.registry.Member(node)
	t := ticket{
		Target: target, Node: node, Incarnation: member.Incarnation, Hops: hops, Identity: p.Identity, Name: p.Name, TokenID: p.TokenID,
		Moderates: r.authority.moderates(p, target.Room), Lineage: &p.lineage,
	}
	if !p.Issued.IsZero() {
		t.Issued = p.Issued.UnixMilli()
	}
	if !p.Expires.IsZero() {
		t.Expires = p.Expires.UnixMilli()
	}
	return r.sign(t, time.Now())
}

// Redeem verifies a ticket for the target and returns its principal and hop count.
func (r *Redirects) Redeem(ctx context.Context, text string, target Target) (p Principal, hops int, err error) {
	t, ok := r.take(text, time.Now())
	if !ok || t.Target != target || r.predatesStart(t) {
		return p, 0, r.authority.count(&problem.Error{Type: "ticket-refused"})
	}
	if p, err = r.authority.checkCurrent(ctx, t.principal()); err != nil {
		return p, 0, r.authority.count(err)
	}
	if err := r.authority.Authorize(p, target.Room, target.Action); err != nil {
		return p, t.Hops, err
	}
	p, err = r.authority.checkAdmitted(ctx, p, target.Room) // the issuer may have had older settings
	return p, t.Hops, err
}

// predatesStart reports whether a ticket is for an earlier process of this node, whose used
// nonces are lost. Either sign alone can be wrong: the issuer's registry may lag, and so may its clock.
func (r *Redirects) predatesStart(t ticket) bool {
	if t.Incarnation != 0 && t.Incarnation == r.authority.registry.Self().Incarnation {
		return false
	}
	issued := time.UnixMilli(t.Until).Add(-ticketLife)
	return time.Since(issued) >= time.Since(r.started) // the latter is monotonic
}

func (t ticket) principal() Principal {
	p := Principal{lineage: inferLineage(t.TokenID)}
	if t.Lineage != nil {
		p.lineage = *t.Lineage
	}
	p.TokenID, p.Identity, p.Name = t.TokenID, t.Identity, t.Name
	if t.Issued != 0 {
		p.Issued = time.UnixMilli(t.Issued)
	}
	if t.Expires != 0 {
		p.Expires = time.UnixMilli(t.Expires)
	}
	can := []auth.Grant{t.Action}
	if t.Moderates {
		can = append(can, auth.Moderate)
	}
	p.Grants = p.claims(t.Room, can).Grants()
	return p
}

func (r *Redirects) sign(t ticket, now time.Time) (string, bool) {
	for _, k := range r.keys() {
		if now.Sub(k.Created) < KeyPropagation || !k.Expires.IsZero() && k.Expires.Sub(now) < ticketLife+ticketSkew {
			continue
		}
		t.Until, t.Nonce = now.Add(ticketLife).UnixMilli(), rand.Text()
		body, err := json.Marshal(t)
		if err != nil {
			return "", false
		}
		text := RedirectPrefix + base64.RawURLEncoding.EncodeToString(body)
		return text + "." + base64.RawURLEncoding.EncodeToString(mac(mac(k.Secret, redirectLabel), text)), true
	}
	return "", false
}

// take verifies a ticket and records its nonce to prevent replay.
func (r *Redirects) take(text string, now time.Time) (ticket, bool) {
	t, ok := r.read(text)
	until := time.UnixMilli(t.Until)
	if !ok || t.Node != r.node || !now.Before(until) || until.Sub(now) > ticketLife+ticketSkew {
		return ticket{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.swept) > ticketLife {
		r.swept = now
		maps.DeleteFunc(r.used, func(_ string, until time.Time) bool { return !now.Before(until) })
	}
	if _, replayed := r.used[t.Nonce]; replayed {
		return ticket{}, false
	}
	r.used[t.Nonce] = until
	return t, true
}

// read checks the signature of a ticket and decodes it.
func (r *Redirects) read(text string) (t ticket, ok bool) {
	end := strings.LastIndexByte(text, '.')
	if len(text) > maxTicket || !strings.HasPrefix(text, RedirectPrefix) || end < len(RedirectPrefix) {
		return t, false
	}
	signature, err := base64.RawURLEncoding.DecodeString(text[end+1:])
	if err != nil {
		return t, false
	}
	for _, k := range r.keys() {
		if hmac.Equal(signature, mac(mac(k.Secret, redirectLabel), text[:end])) {
			body, err := base64.RawURLEncoding.DecodeString(text[len(RedirectPrefix):end])
			ok = err == nil && json.Unmarshal(body, &t) == nil
			return t, ok
		}
	}
	return t, false
}
