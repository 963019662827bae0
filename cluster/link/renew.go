package link

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// renewLoop renews the certificate through a member before it expires. It runs only on
// nodes that joined with a token.
func (p *Port) renewLoop() {
	for {
		creds := p.id.credentials()
		wait := time.Until(creds.renewAt)
		if wait <= 0 {
			err := p.renew()
			if err == nil {
				continue
			}
			// Renewal starts after a third of the lifetime, which leaves time for many
			// slow retries.
			wait = min(max(time.Until(creds.cert.Leaf.NotAfter)/50, time.Second), time.Hour)
			p.log.Warn("failed to renew the cluster certificate", "valid_until", creds.cert.Leaf.NotAfter, "err", err)
		}
		if retry.Sleep(p.ctx, wait) != nil {
			return
		}
	}
}

func (p *Port) renew() error {
	ctx, cancel := context.WithTimeout(p.ctx, joinTimeout)
	defer cancel()
	if err := p.id.join.requestCertificate(ctx, p.members(), p.id.clientTLS("", alpnJoin), ""); err != nil {
		return err
	}
	return p.id.reload()
}

// members returns the addresses of nodes that may have the CA key.
func (p *Port) members() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := append([]string(nil), p.id.join.Join...)
	for _, address := range p.dialled {
		all = append(all, address)
	}
	return all
}
