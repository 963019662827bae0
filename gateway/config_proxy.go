package gateway

import (
	"errors"
	"net/netip"
	"time"
)

func (c *Config) checkProxies() error {
	var errs []error
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		errs = append(errs, errors.New("proxy-protocol: set --trusted-proxies to the addresses that send the header"))
	}
	if c.HTTPIdleTimeout < 0 {
		errs = append(errs, errors.New("http-idle-timeout: must not be negative"))
	}
	return errors.Join(errs...)
}

// prefixes is a set of addresses.
type prefixes []netip.Prefix

func (p prefixes) Contains(a netip.Addr) bool { return within(a, p) }

// headerSenders returns the peers that must begin their connections with a PROXY protocol header.
func (c *Config) headerSenders() prefixes {
	if !c.ProxyProtocol {
		return nil
	}
	return c.TrustedProxies
}

// idleTimeout returns the timeout for idle HTTP connections. Behind a proxy the default
// exceeds that of common load balancers (up to 600 s), which would otherwise send
// requests on connections that the node is closing.
func (c *Config) idleTimeout() time.Duration {
	switch {
	case c.HTTPIdleTimeout > 0:
		return c.HTTPIdleTimeout
	case len(c.TrustedProxies) > 0:
		return 620 * time.Second
	default:
		return 60 * time.Second
	}
}
