package cert

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// backoffs are the waits after consecutive failures. Let's Encrypt allows five failures
// per name and hour, and recommends backing off to one try a day.
var backoffs = []time.Duration{time.Minute, 5 * time.Minute, 20 * time.Minute, time.Hour, 3 * time.Hour, 8 * time.Hour, 24 * time.Hour}

// maxRetryAfter limits a Retry-After to the longest period of Let's Encrypt's rate limits.
const maxRetryAfter = 7 * 24 * time.Hour

// backoffMarker marks an order lock that is held after a failure; no node name contains
// a dot. The lock's value is "NODE .waits" for a node's own backoff, which ends when
// that node stops, and ".waits TIME" for a wait that the CA set, which no node owns.
const backoffMarker = ".waits"

func backoffAfter(failed int) time.Duration { return backoffs[min(failed, len(backoffs))-1] }

// failureCount returns how many orders for a domain failed in a row, on any node.
func (k *Keeper) failureCount(domain string) int {
	n, _ := strconv.ParseUint(string(k.get(kindFailures, domain)), 10, 16) // 0 if absent
	return int(n)
}

// handleFailure logs the remedy and makes all nodes wait before the next order.
func (k *Keeper) handleFailure(ctx context.Context, domain string, err error) {
	count, log := k.failureCount(domain)+1, k.cfg.Log.Error
	pause := backoffAfter(count)
	if c := (*k.certs.Load())[domain]; c != nil {
		log = k.cfg.Log.Warn // the current certificate is still valid
		// Leave several tries before the certificate expires.
		pause = min(pause, max(time.Hour, time.Until(c.Leaf.NotAfter)/4))
	}
	wait, mustWait := requestedWait(err)
	next, holder := time.Now().Add(max(pause, wait)), k.cfg.Node+" "+backoffMarker
	if mustWait {
		holder = backoffMarker + " " + next.UTC().Format(time.RFC3339)
	}
	if string(k.get(kindLock, domain)) != k.cfg.Node { // the store failed, or the lock has expired
		next = time.Now().Add(recheckInterval)
	} else if err := errors.Join(
		k.cfg.Store.Put(ctx, k.storeKey(kindLock, domain), []byte(holder), next),
		k.cfg.Store.Put(ctx, k.storeKey(kindFailures, domain), []byte(strconv.Itoa(count)), next.Add(maxRetryAfter)),
	); err != nil {
		k.cfg.Log.Warn("other nodes may order the certificate too soon", "domain", domain, "err", err)
	}
	log("certificate not received", "domain", domain, "err", err, "next_try", next, "remedy", k.remedy(domain, err))
}

// authorityWait returns the end of the wait that the authority set, if one is in force.
func (k *Keeper) authorityWait(domain string) (until string, ok bool) {
	return strings.CutPrefix(string(k.get(kindLock, domain)), backoffMarker+" ")
}

// logWaits explains why a node that has just started orders nothing.
func (k *Keeper) logWaits() {
	for _, domain := range k.cfg.Domains {
		if until, ok := k.authorityWait(domain); ok {
			k.cfg.Log.Warn("certificate not ordered: the authority asked to wait", "domain", domain, "next_try", until, "remedy", "wait; SIGHUP tries again at once")
		}
	}
}

// requestedWait reports whether an error is a rate limit or a server error with
// Retry-After, and how long the authority asks to wait; 0 if it does not say.
func requestedWait(err error) (wait time.Duration, mustWait bool) {
	problem, ok := errors.AsType[*acme.Error](cause(err))
	if !ok {
		return 0, false
	}
	wait = retryAfter(problem.Header)
	if _, limited := acme.RateLimit(problem); limited || problem.StatusCode == http.StatusTooManyRequests {
		return wait, true
	}
	return wait, wait > 0 && problem.StatusCode >= http.StatusInternalServerError
}

// retryAfter returns a Retry-After (RFC 9110 section 10.2.3), or 0.
func retryAfter(h http.Header) time.Duration {
	return retry.After(h, time.Now(), maxRetryAfter)
}
