//go:build e2e

package access

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// modelCredential is a JWT, or a room token with all its renewals.
type modelCredential struct {
	tokens, tickets []string
	id, identity    string
	can             []auth.Grant
	parent          *modelCredential
	password        string // the password used to join
	invite          string // the invite used to join
	member, claimed bool
	byName, revoked bool
}

type modelSession struct {
	of        *modelCredential
	ended     bool
	withdrawn bool // its credential has not allowed it at some time
}

// model is the reference for one room. It shares no logic with the package.
type model struct {
	f           *fixture
	random      *rand.Rand
	room        cluster.Room
	invites     map[string]string // secret by ID
	banned      map[string]bool
	credentials []*modelCredential
	sessions    []*modelSession
	steps       []string
}

func (m *model) revoked(c *modelCredential) bool {
	return c.revoked || m.banned[c.identity] || c.parent != nil && m.revoked(c.parent) || c.invite != "" && m.invites[c.invite] == ""
}

func (m *model) allows(c *modelCredential, grant auth.Grant) bool {
	member := slices.Contains(m.room.Members, c.identity)
	switch {
	case m.revoked(c), c.member && !member, c.password != "" && c.password != m.room.PasswordHash:
		return false
	case (c.claimed || c.byName) && member && m.room.MemberProof == ProofToken:
		return false
	case c.password+c.invite != "" && !slices.Contains(m.room.Guests, string(grant)):
		return false
	}
	return slices.Contains(c.can, grant)
}

func (m *model) grants(c *modelCredential) []auth.Grant {
	return slices.DeleteFunc([]auth.Grant{auth.Publish, auth.Subscribe}, func(g auth.Grant) bool { return !m.allows(c, g) })
}

func (m *model) inside(c *modelCredential) bool {
	return slices.ContainsFunc(m.sessions, func(s *modelSession) bool {
		return !s.ended && (s.of == c || !c.claimed && !s.of.claimed && s.of.identity == c.identity)
	})
}

func pick[T any](m *model, from ...T) T { return from[m.random.IntN(len(from))] }

func (m *model) expect(what string, got, want bool) {
	if got != want {
		m.f.t.Fatalf("%s: %s: got %t, want %t after\n%s", m.room.Name, what, got, want, strings.Join(m.steps, "\n"))
	}
}

// join tries to obtain the credential c.
func (m *model) join(req JoinRequest, c *modelCredential) {
	if m.room.MemberProof == ProofName && slices.Contains(m.room.Members, c.identity) {
		c = &modelCredential{identity: c.identity, claimed: c.claimed, parent: c.parent, byName: true, member: true, can: RoomGrants()}
	}
	req.Room, req.Identity, c.can = m.room.Name, c.identity, m.grants(c)
	in, err := m.f.Join(m.f.t.Context(), req)
	m.expect("join", err == nil, len(c.can) > 0 && !m.room.Locked)
	if err == nil {
		c.tokens, c.tickets = []string{in.Token}, []string{in.EventTicket}
		c.id = must(m.f.keys.tokens.Verify(m.f.t.Context(), in.Token)).TokenID
		m.credentials = append(m.credentials, c)
	}
}

func (m *model) newJWT(identity string) {
	c := &modelCredential{id: fmt.Sprint(m.room.Name, "-", len(m.credentials)), identity: identity, can: RoomGrants()[m.random.IntN(2):]}
	c.tokens = []string{must(m.f.jwts.Mint(auth.Claims{ID: c.id, Identity: identity, Rooms: []auth.Pattern{"*"}, Can: c.can, Expires: time.Now().Add(time.Hour)}))}
	m.credentials = append(m.credentials, c)
}

func (m *model) play(c *modelCredential) {
	p, err := m.f.Offer(m.f.t.Context(), bearerToken(pick(m, c.tokens...)), m.room.Name, auth.Subscribe)
	if err == nil {
		err = m.f.CheckLock(p, m.room.Name, func() bool { return false })
	}
	m.expect("play", err == nil, m.allows(c, auth.Subscribe) && (!m.room.Locked || m.inside(c)))
	if err != nil {
		return
	}
	labels, done, err := m.f.Sessions.Admit(p, Target{Room: m.room.Name, Action: auth.Subscribe}, netip.Addr{}, nil)
	defer must(done, err)()
	s := &modelSession{of: c}
	m.f.Sessions.Started(session.Event{Session: m.sessionID(len(m.sessions)), Labels: labels, Close: func(diagnosis.Cause) { s.ended = true }})
	m.sessions = append(m.sessions, s)
}

func (m *model) sessionID(i int) string { return fmt.Sprint(m.room.Name, ".", i) }

func (m *model) step() {
	ctx, name := m.f.t.Context(), m.room.Name
	c, identity := pick(m, m.credentials...), pick(m, "ann", "bob", "cy", "dee")
	guest := &modelCredential{identity: identity, claimed: true, can: RoomGrants()}
	action := pick(m, "password", "password", "name", "invite", "jwt", "exchange", "exchange", "exchange", "play", "play", "play", "kick", "revoke", "edit", "edit", "edit")
	m.steps = append(m.steps, fmt.Sprintf("%s %s %s in %+v", action, identity, c.id, m.room))
	switch action {
	case "password":
		guest.password = pick(m, m.room.PasswordHash, m.room.PasswordHash, "first")
		m.join(JoinRequest{Password: func(hash string) (bool, error) { return hash == guest.password, nil }}, guest)
	case "name":
		guest.can = nil
		m.join(JoinRequest{}, guest)
	case "invite":
		invite, secret, err := m.f.Invites.Prepare(Principal{Grants: auth.Everything()}, name, "", nil, nil)
		m.expect("invite", m.f.Invites.Store(ctx, name, must(invite, err)) == nil, true)
		guest.invite, m.invites[invite.ID] = invite.ID, secret
		m.join(JoinRequest{Invite: secret}, guest)
	case "jwt":
		m.newJWT(identity)
	case "exchange":
		m.exchange(c)
	case "play":
		m.play(c)
	case "kick":
		if i := m.random.IntN(len(m.sessions) + 1); i < len(m.sessions) && !m.sessions[i].ended {
			s := m.sessions[i]
			m.expect("kick", m.f.Sessions.Kick(ctx, m.sessionID(i), name, func(diagnosis.Cause) { s.ended = true }) == nil, true)
			for c := s.of; c != nil; c = c.parent {
				c.revoked = true
			}
		}
	case "revoke":
		switch {
		case m.invites[c.invite] != "":
			m.expect("delete invite", m.f.Invites.Delete(ctx, name, c.invite) == nil, true)
			delete(m.invites, c.invite)
		case m.random.IntN(4) == 0:
			must(m.f.registry.Revoke(ctx, cluster.Request{}, cluster.Revocation{Identity: identity, Room: name}))
			m.banned[identity] = true
		default:
			must(m.f.registry.Revoke(ctx, cluster.Request{}, cluster.Revocation{TokenID: c.id, Room: pick(m, "", name)}))
			c.revoked = true
		}
	case "edit":
		pick(m,
			func() { m.room.PasswordHash = fmt.Sprint("password ", len(m.steps)) },
			func() { m.room.Members = pick(m, nil, []string{"ann"}, []string{"ann", "bob"}) },
			func() { m.room.Locked = !m.room.Locked },
			func() { m.room.MemberProof = pick(m, ProofName, ProofToken) },
			func() { m.room.Guests = []string{"publish", "subscribe"}[m.random.IntN(2):] },
		)()
		must(m.f.registry.UpdateRoom(ctx, cluster.Request{}, m.room, 0))
	}
}

// exchange joins with a JWT or renews a room token.
func (m *model) exchange(c *modelCredential) {
	req := JoinRequest{Room: m.room.Name, Credentials: bearerToken(c.tokens[len(c.tokens)-1])}
	if c.tickets == nil && !m.revoked(c) {
		m.join(req, &modelCredential{identity: c.identity, parent: c, can: c.can, member: slices.Contains(m.room.Members, c.identity)})
		return
	}
	in, err := m.f.Join(m.f.t.Context(), req)
	m.expect("renew", err == nil, len(m.grants(c)) > 0 && (c.parent == nil || c.byName))
	if err == nil {
		c.tokens, c.tickets = append(c.tokens, in.Token), append(c.tickets, in.EventTicket)
	}
}

// verify compares every credential and session with the model.
func (m *model) verify() {
	for _, c := range m.credentials {
		i := m.random.IntN(len(c.tokens))
		presented := bearerToken(c.tokens[i])
		if c.tickets != nil && m.random.IntN(2) == 0 {
			presented = Credentials{EventTicket: c.tickets[i]}
		}
		p, _ := m.f.Authenticate(m.f.t.Context(), presented)
		for _, grant := range []auth.Grant{auth.Publish, auth.Subscribe, auth.Record, auth.Moderate, auth.Admin} {
			// A renewal made while guests had fewer grants keeps only those.
			if got := p.Allows(m.room.Name, grant); got || i == 0 {
				m.expect(string(grant)+" of "+c.id, got, m.allows(c, grant))
			}
		}
		m.expect("room token in another room", c.tickets != nil && p.Allows("other", auth.Subscribe), false)
	}
	for _, s := range m.sessions {
		s.withdrawn = s.withdrawn || !m.allows(s.of, auth.Subscribe)
		m.expect("end of the session of "+s.of.id, s.ended, s.withdrawn)
	}
}

func TestAccessFollowsTheModel(t *testing.T) {
	f := newFixture(t)
	for seed := range uint64(40) {
		m := &model{f: f, random: rand.New(rand.NewPCG(seed, 1)), invites: map[string]string{}, banned: map[string]bool{}}
		m.room = cluster.Room{
			Name: fmt.Sprint("seed-", seed), PasswordHash: "first", Members: []string{"ann"},
			Guests: []string{"publish", "subscribe"}, MemberProof: pick(m, ProofName, ProofToken),
		}
		must(f.registry.CreateRoom(t.Context(), cluster.Request{}, m.room))
		m.newJWT("ann")
		for range 50 {
			m.step()
			m.verify()
		}
	}
}
