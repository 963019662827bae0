package access

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

func redirectsOf(node string, keys ...cluster.Key) *Redirects {
	return &Redirects{keys: func() []cluster.Key { return keys }, node: node, used: map[string]time.Time{}}
}

func signingKey(id string, created time.Time) cluster.Key {
	return cluster.Key{ID: id, Secret: []byte(strings.Repeat(id, 32)), Created: created, Expires: created.Add(time.Hour)}
}

func TestRedirectTickets(t *testing.T) {
	now := time.Now()
	key := signingKey("a", now.Add(-time.Minute))
	here := redirectsOf("n1", key)
	what := ticket{Node: "n2", Target: Target{"demo", "main", auth.Publish}, Hops: 1, Identity: "ann", Issued: 5000, Moderates: true}
	sign := func() string {
		t.Helper()
		text, ok := here.sign(what, now)
		if !ok {
			t.Fatal("got no ticket although there is a key")
		}
		return text
	}
	there := redirectsOf("n2", signingKey("b", now.Add(-time.Hour/2)), key)
	text := sign()
	got, ok := there.take(text, now)
	if !ok || got.Room != "demo" || got.Hops != 1 || got.Identity != "ann" {
		t.Errorf("got %+v, %t", got, ok)
	}
	grants := got.principal()
	if !grants.Allows("demo", auth.Publish) || !grants.Allows("demo", auth.Moderate) || grants.Allows("demo", auth.Subscribe) ||
		grants.Allows("other", auth.Publish) || grants.Identity != "ann" || grants.Issued.UnixMilli() != 5000 || !grants.Expires.IsZero() {
		t.Errorf("the grants are %+v", grants)
	}
	body, mac, _ := strings.Cut(strings.TrimPrefix(sign(), RedirectPrefix), ".")
	for name, try := range map[string]struct {
		at   *Redirects
		text string
		when time.Time
	}{
		"replayed":            {there, text, now},
		"at another node":     {redirectsOf("n3", key), sign(), now},
		"with another key":    {redirectsOf("n2", signingKey("b", now.Add(-time.Minute))), sign(), now},
		"expired":             {there, sign(), now.Add(ticketLife)},
		"not yet valid":       {there, sign(), now.Add(-ticketSkew - time.Second)},
		"changed":             {there, RedirectPrefix + body + "A." + mac, now},
		"without a signature": {there, RedirectPrefix + body, now},
		"of another version":  {there, "v2." + body + "." + mac, now},
		"empty":               {there, "", now},
		"endless":             {there, RedirectPrefix + strings.Repeat("A", maxTicket) + "." + mac, now},
	} {
		if _, ok := try.at.take(try.text, try.when); ok {
			t.Errorf("%s: the ticket was accepted", name)
		}
	}
}

// The nonces of expired tickets are dropped.
func TestRedirectTicketsAreForgotten(t *testing.T) {
	now := time.Now()
	p := redirectsOf("n1", signingKey("a", now.Add(-time.Minute)))
	for range 10 {
		text, _ := p.sign(ticket{Node: "n1"}, now)
		if _, ok := p.take(text, now); !ok {
			t.Fatal("the ticket was refused")
		}
	}
	now = now.Add(ticketLife + time.Second)
	text, _ := p.sign(ticket{Node: "n1"}, now)
	if _, ok := p.take(text, now); !ok || len(p.used) != 1 {
		t.Errorf("taken: %t; %d are remembered, want 1", ok, len(p.used))
	}
}

// A key does not sign a ticket if it may not have reached all nodes yet, or if it
// expires before the ticket.
func TestRedirectKeys(t *testing.T) {
	now := time.Now()
	ending := signingKey("b", now.Add(-time.Hour+ticketLife))
	if _, ok := redirectsOf("n1", signingKey("a", now), ending).sign(ticket{}, now); ok {
		t.Error("a ticket was signed with a new key, or with one that is about to expire")
	}
	if _, ok := redirectsOf("n1").sign(ticket{}, now); ok {
		t.Error("a ticket was signed without a key")
	}
}

// FuzzRedirectTicket checks that a ticket cannot be forged without the key.
func FuzzRedirectTicket(f *testing.F) {
	now := time.Now()
	others := redirectsOf("n1", signingKey("a", now.Add(-time.Minute)))
	text, _ := others.sign(ticket{Node: "n1", Room: "demo"}, now)
	f.Add(text)
	f.Add("v1..")
	f.Add("v1.e30.AAAA")
	p := redirectsOf("n1", signingKey("b", now.Add(-time.Minute)))
	f.Fuzz(func(t *testing.T, text string) {
		if what, ok := p.read(text); ok {
			t.Errorf("%q was read as %+v", text, what)
		}
	})
}
