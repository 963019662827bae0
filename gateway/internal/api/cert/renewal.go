package cert

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"hash/crc32"
	"net/http"
	"strings"
	"time"
)

// shortLife is the lifetime below which Let's Encrypt recommends renewal at half-life.
const shortLife = 10 * 24 * time.Hour

// Intervals between requests for renewal information (RFC 9773 section 4.3).
const (
	pollInterval     = 6 * time.Hour // without Retry-After
	pollAfterError   = time.Hour
	minPoll, maxPoll = time.Minute, 24 * time.Hour
)

// renewal is the state of the renewal information for a domain's certificate.
type renewal struct {
	certID   string
	early    time.Time // when to renew ahead of the schedule; zero: keep the schedule
	nextPoll time.Time
	// urgent counts consecutive certificates that were due as soon as they were seen.
	// From the second on, notBefore slows the orders, which would otherwise never end.
	urgent    int
	notBefore time.Time
}

// renewalInfo is the resource of RFC 9773 section 4.2.
type renewalInfo struct {
	SuggestedWindow struct{ Start, End time.Time } `json:"suggestedWindow"`
	ExplanationURL  string                         `json:"explanationURL"`
}

// scheduled returns when a certificate is renewed unless the authority asks for it earlier.
func scheduled(leaf *x509.Certificate) time.Time {
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	if life < shortLife {
		return leaf.NotAfter.Add(-life / 2)
	}
	return leaf.NotAfter.Add(-life / 3)
}

// due returns when to order a certificate for a domain; the zero time if it has none.
func (k *Keeper) due(domain string) time.Time {
	c := (*k.certs.Load())[domain]
	if c == nil {
		return time.Time{}
	}
	due, r := scheduled(c.Leaf), k.renewals[domain]
	switch {
	case r.certID != certID(c.Leaf) || r.early.IsZero() || r.notBefore.After(due):
		return due
	case r.notBefore.After(r.early):
		return r.notBefore
	default:
		return r.early
	}
}

// certID returns the identifier of RFC 9773 section 4.1, or "" if the certificate has none.
func certID(leaf *x509.Certificate) string {
	if len(leaf.AuthorityKeyId) == 0 {
		return ""
	}
	serial := leaf.SerialNumber.Bytes()
	if len(serial) == 0 || serial[0] >= 0x80 { // DER integers are signed
		serial = append([]byte{0}, serial...)
	}
	return base64.RawURLEncoding.EncodeToString(leaf.AuthorityKeyId) + "." + base64.RawURLEncoding.EncodeToString(serial)
}

// early returns a time in the suggested window if that ends before the scheduled
// renewal, and otherwise the zero time.
func (info *renewalInfo) early(leaf *x509.Certificate) (time.Time, error) {
	start, end := info.SuggestedWindow.Start, info.SuggestedWindow.End
	if start.IsZero() || !end.After(start) {
		return time.Time{}, errors.New("the suggested window is missing or empty")
	}
	if !end.Before(scheduled(leaf)) {
		return time.Time{}, nil
	}
	// The time is random across certificates, but the same on every node and in every poll.
	const steps = 1 << 16
	return start.Add(end.Sub(start) / steps * time.Duration(crc32.ChecksumIEEE(leaf.Raw)%steps)), nil
}

// pollRenewal fetches the renewal information for a domain if a poll is due.
func (k *Keeper) pollRenewal(ctx context.Context, domain string) {
	c, now := (*k.certs.Load())[domain], time.Now()
	if _, waiting := k.authorityWait(domain); c == nil || waiting {
		return
	}
	id, r := certID(c.Leaf), k.renewals[domain]
	first := r.certID != id
	if first {
		r = renewal{certID: id, urgent: r.urgent}
	}
	if id == "" || now.Before(r.nextPoll) {
		return
	}
	info, wait, err := k.fetchRenewalInfo(ctx, id)
	early := r.early
	if info != nil {
		early, err = info.early(c.Leaf)
	}
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		wait = cmp.Or(wait, pollAfterError)
		k.cfg.Log.Warn("renewal information not received", "domain", domain, "err", err)
	case !early.Equal(r.early):
		r.early = early
		if !early.IsZero() {
			k.cfg.Log.Warn("the authority asks for early renewal", "domain", domain, "at", early, "explanation", info.ExplanationURL)
		}
	}
	if first {
		r.countUrgent(now)
	}
	r.nextPoll = now.Add(min(max(cmp.Or(wait, pollInterval), minPoll), maxPoll))
	k.renewals[domain] = r
}

func (r *renewal) countUrgent(now time.Time) {
	if r.early.IsZero() || r.early.After(now.Add(time.Hour)) {
		r.urgent = 0
		return
	}
	r.urgent++
	if r.urgent > 1 {
		r.notBefore = now.Add(backoffAfter(r.urgent - 1))
	}
}

// fetchRenewalInfo returns nil if the authority offers no renewal information.
// wait is its Retry-After, or 0.
func (k *Keeper) fetchRenewalInfo(ctx context.Context, id string) (info *renewalInfo, wait time.Duration, err error) {
	dir, err := k.fetchDirectory(ctx)
	if err != nil || dir.RenewalInfo == "" {
		wait, _ = requestedWait(err)
		return nil, wait, err
	}
	info = &renewalInfo{}
	header, err := k.request(ctx, http.MethodGet, strings.TrimSuffix(dir.RenewalInfo, "/")+"/"+id, "", info)
	if err != nil {
		info = nil
	}
	return info, retryAfter(header), err
}
