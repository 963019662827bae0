package cert

import (
	"context"
	"time"
)

// Round runs one round of Run.
func (k *Keeper) Round(ctx context.Context) { k.runOnce(ctx) }

// Due returns when the certificate of a domain will be renewed.
func (k *Keeper) Due(domain string) time.Time { return k.due(domain) }

// NextPoll returns when renewal information for a domain is requested again.
func (k *Keeper) NextPoll(domain string) time.Time { return k.renewals[domain].nextPoll }

// StoreName returns the name of a domain's certificate in the store.
func (k *Keeper) StoreName(domain string) string { return k.storeKey(kindCertificate, domain) }
