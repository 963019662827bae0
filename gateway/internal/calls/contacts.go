package calls

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
)

// Contacts decides who may ring and see whom. The patterns of the grant call name the
// identities, and the auth webhook can narrow them.
type Contacts struct {
	webhook *auth.Webhook
	lookups *ratelimit.Lookups
}

// NewContacts returns a Contacts. If webhook is nil, the grant alone decides.
func NewContacts(webhook *auth.Webhook) *Contacts { return &Contacts{webhook, ratelimit.NewLookups()} }

// MayRing returns an error unless the caller may ring all the callees.
func (c *Contacts) MayRing(ctx context.Context, caller access.Principal, callees []string) error {
	if err := checkGrant(caller, callees); err != nil || c.webhook == nil {
		return err
	}
	allowed, err := c.webhook.Permit(ctx, auth.Ring, caller.Identity, callees)
	if err != nil {
		return err
	}
	if refused := without(callees, allowed); len(refused) > 0 {
		return problem.Newf("call-refused", "The application does not allow you to call %q.", refused[0])
	}
	return nil
}

// Visible splits identities into those whose presence the caller may see, and those that
// the webhook hides. It returns an error if the grant does not cover all of them.
func (c *Contacts) Visible(ctx context.Context, caller access.Principal, identities []string) (visible, hidden []string, err error) {
	if err := checkGrant(caller, identities); err != nil || c.webhook == nil || len(identities) == 0 {
		return identities, nil, err
	}
	if err := c.lookups.Take(caller.Identity); err != nil {
		return nil, nil, err
	}
	visible, err = c.webhook.Permit(ctx, auth.SeePresence, caller.Identity, identities)
	return visible, without(identities, visible), err
}

func checkGrant(caller access.Principal, identities []string) error {
	for _, identity := range identities {
		if identity != caller.Identity && !caller.Allows(identity, auth.Call) {
			detail := fmt.Sprintf("This request requires the call grant with a pattern that matches the identity %q.", identity)
			return &problem.Error{Type: "insufficient-scope", Detail: detail, Scope: string(auth.Call)}
		}
	}
	return nil
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}
