package ratelimit

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// A callee's limit is above a caller's, so that one caller cannot keep the others out.
const (
	callerBurst = 20
	callerRate  = 0.5 // per second
	calleeBurst = 40
	calleeRate  = 1

	lookupBurst = 100
	lookupRate  = 20 // per second
)

// Calls limits new calls per caller and per callee.
type Calls struct{ callers, callees buckets[string] }

// NewCalls returns a Calls.
func NewCalls() *Calls {
	return &Calls{buckets[string]{burst: callerBurst, rate: callerRate}, buckets[string]{burst: calleeBurst, rate: calleeRate}}
}

// TakeCaller counts an attempt to call, or returns an error if the limit is exceeded.
func (c *Calls) TakeCaller(identity string) error {
	if !c.callers.take(identity, time.Now()) {
		return problem.New("too-many-calls")
	}
	return nil
}

// TakeCallees counts a call for all its callees, or for none if it returns an error.
func (c *Calls) TakeCallees(identities []string) error {
	now := time.Now()
	for i, identity := range identities {
		if !c.callees.take(identity, now) {
			for _, counted := range identities[:i] {
				c.callees.refund(counted, now)
			}
			return problem.Newf("too-many-calls", "%q is being called too often.", identity)
		}
	}
	return nil
}

// Count counts a call that another node has admitted. The caller's bucket goes into debt,
// or calls to several nodes at once would multiply its rate.
func (c *Calls) Count(caller string, callees []string) {
	now := time.Now()
	c.callers.charge(caller, now)
	for _, identity := range callees {
		c.callees.take(identity, now)
	}
}

// Lookups limits the requests for presence that cost a request to the auth webhook.
type Lookups struct{ buckets buckets[string] }

// NewLookups returns a Lookups.
func NewLookups() *Lookups { return &Lookups{buckets[string]{burst: lookupBurst, rate: lookupRate}} }

// Take counts a request of an identity, or returns an error if the limit is exceeded.
func (l *Lookups) Take(identity string) error {
	if !l.buckets.take(identity, time.Now()) {
		return problem.New("too-many-lookups")
	}
	return nil
}
