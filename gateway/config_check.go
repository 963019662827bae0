package gateway

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/turnsrv"
)

const (
	defaultMediaPort = 8189
	maxListedVoters  = 100
	// Clients send a consent check every 5 s (RFC 7675 section 5.1), and one may be
	// lost.
	minConsentTimeout, maxConsentTimeout = 10 * time.Second, 10 * time.Minute
)

// Check validates the configuration and returns all errors, joined. It opens no files
// or sockets.
func (c *Config) Check() error {
	errs := []error{c.checkHTTP(), c.checkHTTPS(), c.checkMedia(), c.checkAddresses(), c.checkExposure(), c.checkProxies(), c.checkFrameAncestors(), c.checkBrand()}
	if c.hasAdmin() {
		_, _, err := splitAddress(c.Admin)
		errs = append(errs, settingError("admin", err))
	}
	errs = append(errs, settingError("url", checkURL(c.URL)), settingError("node-url", checkURL(c.NodeURL)), c.checkWebhooks())
	if c.Node != "" && !node.ValidID(c.Node) {
		errs = append(errs, errors.New("node: want 1 to 64 characters of A-Z a-z 0-9 _ -"))
	}
	if c.Data == "" {
		errs = append(errs, errors.New("data: a directory is required"))
	}
	if c.ConsentTimeout < minConsentTimeout || c.ConsentTimeout > maxConsentTimeout {
		errs = append(errs, fmt.Errorf("consent-timeout: want %s to %s", minConsentTimeout, maxConsentTimeout))
	}
	for _, name := range c.Aliases {
		if name != api.AliasMediaMTX && name != api.AliasBroadcastBox {
			errs = append(errs, fmt.Errorf("aliases: unknown alias %q: want %s or %s", name, api.AliasMediaMTX, api.AliasBroadcastBox))
		}
	}
	if c.DrainDeadline < 0 {
		errs = append(errs, errors.New("drain-deadline: must not be negative"))
	}
	if c.DrainEncoders != "" && c.DrainEncoders != "close" && c.DrainEncoders != "wait" {
		errs = append(errs, errors.New("drain-encoders: want close or wait"))
	}
	if c.ShutdownDelay < 0 || c.ShutdownDelay > max(0, c.DrainDeadline) {
		errs = append(errs, fmt.Errorf("shutdown-delay: want 0s to the drain-deadline of %v", c.DrainDeadline))
	}
	_, ladderErr := transcode.ParseLadder(c.TranscodeLadder)
	errs = append(errs, c.checkRecording(), c.checkDVR(), checkWorkers(c), settingError("transcode-ladder", ladderErr), checkRegions(c))
	errs = append(errs, checkAnalytics(c), checkRollups(c), checkKafka(c), checkParquet(c), checkIngest(c))
	if c.RelayFanout < 1 {
		errs = append(errs, errors.New("relay-fanout: must be at least 1"))
	}
	if c.MaxRooms < 0 || c.MaxPublications < 0 || c.MaxViewers < 0 {
		errs = append(errs, errors.New("max-rooms, max-publications, max-viewers: must not be negative"))
	}
	if _, err := c.maxEgress(); err != nil {
		errs = append(errs, err)
	}
	if c.HLSMaxRooms < 0 {
		errs = append(errs, errors.New("hls-max-rooms: must not be negative"))
	}
	_, allowErr := c.dialAllow()
	errs = append(errs, allowErr, settingError("hlsjs-url", hlsjs.CheckURL(c.HLSJSURL)))
	identity := c.identity()
	return errors.Join(append(errs, c.checkAuth(), c.checkAccess(), c.checkCluster(), c.checkTURN(), identity.Check())...)
}

func (c *Config) checkHTTP() error {
	_, _, err := splitAddress(c.HTTP)
	if err == nil && (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("tls-cert, tls-key: must be set together")
	}
	return settingError("http", err)
}

func (c *Config) checkProxies() error {
	var errs []error
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		errs = append(errs, errors.New("proxy-protocol: set --trusted-proxies to the addresses that send the header"))
	}
	errs = append(errs, checkHTTPMemory(c), checkMemoryLimit(c))
	if c.HTTPIdleTimeout < 0 {
		errs = append(errs, errors.New("http-idle-timeout: must not be negative"))
	}
	return errors.Join(errs...)
}

func (c *Config) checkHTTPS() error {
	acme := c.acme()
	errs := []error{settingError("acme-domains", acme.Check())}
	if c.HTTPRedirect != "" {
		_, _, err := splitAddress(c.HTTPRedirect)
		if err == nil && !c.hasTLS() {
			err = errors.New("there is no HTTPS listener to redirect to: set --acme-domains, or --tls-cert and --tls-key")
		}
		errs = append(errs, settingError("http-redirect", err))
	}
	if c.HTTPSOnly && !c.hasTLS() && len(c.TrustedProxies) == 0 {
		errs = append(errs, errors.New("https-only: every request would be rejected: set --trusted-proxies, or configure a certificate with --acme-domains or --tls-cert"))
	}
	if c.HSTS < 0 {
		errs = append(errs, errors.New("hsts: must not be negative"))
	}
	return errors.Join(errs...)
}

// checkFrameAncestors rejects values that could inject a directive into the
// Content-Security-Policy header.
func (c *Config) checkFrameAncestors() error {
	for _, origin := range c.FrameAncestors {
		if origin == "" || strings.ContainsAny(origin, " ;,\r\n\t") {
			return fmt.Errorf("frame-ancestors: %q is not an origin such as https://example.org", origin)
		}
	}
	return nil
}

func (c *Config) checkMedia() error {
	if c.Media == "" {
		return nil
	}
	host, _, err := splitAddress(c.Media)
	if err == nil && host != "" {
		if _, parseErr := netip.ParseAddr(host); parseErr != nil {
			err = fmt.Errorf("%q is not an IP address", host)
		}
	}
	return settingError("media", err)
}

// checkExposure rejects a node that other machines reach, directly or through a proxy, if it has no
// authentication. It also rejects a media port on loopback beside a public HTTP listener.
func (c *Config) checkExposure() error {
	host, _, err := splitAddress(c.HTTP)
	if err != nil {
		return nil //nolint:nilerr // checkHTTP reports the error
	}
	const remedy = "set --auth-token-file, --auth-key-file, --auth-jwks or --auth-webhook, or --open to allow all clients"
	var errs []error
	isPublic := !httpx.IsLoopback(host)
	switch {
	case c.authenticates() || c.Open:
	case isPublic:
		errs = append(errs, fmt.Errorf("http: %s can be reached from other machines and no authentication is configured: %s", c.HTTP, remedy))
	case c.isProxied():
		errs = append(errs, errors.New("url, node-url, trusted-proxies: other machines reach this node through a proxy and no authentication is configured: "+remedy))
	}
	if media, _, err := splitAddress(c.Media); err == nil && isPublic && httpx.IsLoopback(media) {
		errs = append(errs, fmt.Errorf("media: %s cannot be reached by remote clients of --http %s: omit --media, or use a public address", c.Media, c.HTTP))
	}
	return errors.Join(errs...)
}

// isProxied reports whether the settings imply remote clients, whatever the listen address is.
func (c *Config) isProxied() bool {
	isRemote := func(address string) bool {
		u, err := url.Parse(address)
		return err == nil && u.Host != "" && !httpx.IsLoopback(u.Hostname())
	}
	return len(c.TrustedProxies) > 0 || isRemote(c.URL) || isRemote(c.NodeURL)
}

// checkAuth validates the authentication settings that depend on each other.
func (c *Config) checkAuth() error {
	var errs []error
	if (c.AuthWebhook == "") != (c.AuthWebhookSecretFile == "") {
		errs = append(errs, errors.New("auth-webhook, auth-webhook-secret-file: must be set together"))
	}
	if c.AuthWebhook == "" && c.AuthWebhookCalls {
		errs = append(errs, errors.New("auth-webhook-calls: requires auth-webhook"))
	}
	if c.AuthWebhook == "" && c.AuthWebhookFailOpen {
		errs = append(errs, errors.New("auth-webhook-fail-open: requires auth-webhook"))
	}
	if c.AuthKeyFile == "" && c.AuthJWKS == "" && (c.AuthIssuer != "" || c.AuthAudience != "") {
		errs = append(errs, errors.New("auth-issuer, auth-audience: require auth-key-file or auth-jwks"))
	}
	errs = append(errs, settingError("auth-jwks", c.checkKeySet()), settingError("auth-webhook", checkURL(c.AuthWebhook)))
	return errors.Join(errs...)
}

func (c *Config) checkCluster() error {
	if !c.isClustered() {
		if len(c.Join) > 0 || c.BootstrapExpect > 0 {
			return errors.New("join, bootstrap-expect: require a cluster address: set --cluster HOST:PORT")
		}
		return nil
	}
	var errs []error
	host, _, err := splitAddress(c.Cluster)
	if ip, parseErr := netip.ParseAddr(host); err == nil && (host == "" || parseErr == nil && ip.IsUnspecified()) {
		err = fmt.Errorf("%q does not let other nodes reach this one: use a name or address of this machine, such as --cluster node1:7443", c.Cluster)
	}
	errs = append(errs, settingError("cluster", err))
	for _, address := range c.Join {
		if other, _, err := splitAddress(address); err != nil || other == "" {
			errs = append(errs, fmt.Errorf("join: %q is not HOST:PORT", address))
		}
	}
	for _, voter := range c.ClusterVoters {
		if !node.ValidID(voter) {
			errs = append(errs, fmt.Errorf("cluster-voters: %q is not the name of a node, as in --node", voter))
		}
	}
	if len(c.ClusterVoters) > maxListedVoters {
		errs = append(errs, fmt.Errorf("cluster-voters: more than %d names; three or five are enough", maxListedVoters))
	}
	switch {
	case c.BootstrapExpect != 0 && c.BootstrapExpect != 1 && c.BootstrapExpect != 3 && c.BootstrapExpect != 5:
		errs = append(errs, errors.New("bootstrap-expect: want 1, 3 or 5: an even number of nodes tolerates no more failures than one node fewer"))
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		errs = append(errs, errors.New("bootstrap-expect: set --join to the addresses of the other nodes"))
	case c.BootstrapExpect == 0 && len(c.Join) == 0:
		errs = append(errs, errors.New("cluster: set --join to the addresses of the other nodes, or --bootstrap-expect 1 on the first node"))
	}
	return errors.Join(errs...)
}

// isClustered reports whether the cluster port is enabled.
func (c *Config) isClustered() bool { return c.Cluster != "" && c.Cluster != "off" }

func (c *Config) checkTURN() error {
	var errs []error
	public, _, _ := splitAddress(c.HTTP) // checkHTTP reports the error
	for _, s := range []struct{ name, address string }{{"turn", c.TURN}, {"turn-tls", c.TURNTLS}} {
		if !isSet(s.address) {
			continue
		}
		host, _, err := splitAddress(s.address)
		if err == nil && host != "" && httpx.IsLoopback(host) && !httpx.IsLoopback(public) {
			err = fmt.Errorf("%s cannot be reached by remote clients of --http %s: omit the host, or use a public address", s.address, c.HTTP)
		}
		errs = append(errs, settingError(s.name, err))
	}
	if isSet(c.TURNTLS) && !c.hasTLS() {
		errs = append(errs, errors.New("turn-tls: there is no certificate: set --acme-domains, or --tls-cert and --tls-key"))
	}
	if _, err := turnsrv.ParsePorts(c.TURNPorts); isSet(c.TURN) || isSet(c.TURNTLS) {
		errs = append(errs, settingError("turn-relay-ports", err))
	}
	return errors.Join(errs...)
}

// isSet reports whether an address is neither empty nor "off".
func isSet(address string) bool { return address != "" && address != "off" }

// identity returns the settings from which the node obtains its cluster certificate.
func (c *Config) identity() link.IdentityConfig {
	return link.IdentityConfig{Node: c.Node, CA: c.ClusterCA, Cert: c.ClusterCert, Key: c.ClusterKey, TokenFile: c.ClusterTokenFile, Dir: c.Data, Join: c.Join}
}

func (c *Config) hasAdmin() bool { return c.Admin != "" && c.Admin != "off" }

func (c *Config) hasTLS() bool { return c.TLSCert != "" || len(c.ACMEDomains) > 0 }

// settingError prefixes err with the name of a setting. It returns nil if err is nil.
func settingError(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

func splitAddress(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if _, notPort := strconv.ParseUint(address, 10, 16); notPort == nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT: write :%s", address, address)
	}
	if err != nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT", address)
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not a port", text)
	}
	return host, uint16(n), nil
}

// checkURL validates an optional URL. Its errors do not quote it, because it may contain a secret.
func checkURL(text string) error {
	if text == "" {
		return nil
	}
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Host == "":
		return errors.New("the value is not an http or https URL")
	case u.User != nil, u.RawQuery != "", u.Fragment != "":
		return errors.New("the URL must not contain a user, query or fragment")
	default:
		return nil
	}
}
