package gateway

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/api/cert"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// defaultTURN is the default of --turn. If another program has this port, the node runs
// without TURN, because the operator has not asked for it explicitly.
const defaultTURN = ":3478"

// unlessOff returns an address, or "" if it is switched off.
func unlessOff(address string) string {
	if isSet(address) {
		return address
	}
	return ""
}

func (c *Config) scheme() string {
	if c.hasTLS() {
		return "https"
	}
	return "http"
}

func (c *Config) acme() cert.Config {
	return cert.Config{Domains: c.ACMEDomains, Email: c.ACMEEmail, Directory: c.ACMEDirectory, Plain: c.HTTPRedirect != ""}
}

func (c *Config) sfu(onEvent func(sfu.Event), log *slog.Logger) sfu.Config {
	cfg := sfu.DefaultConfig()
	cfg.OnEvent, cfg.Adapt = onEvent, c.Adapt != "off"
	cfg.MaxRooms, cfg.MaxPublications, cfg.MaxViewers = c.MaxRooms, c.MaxPublications, c.MaxViewers
	if c.Adapt == "trace" {
		cfg.Trace = func(session string, in adapt.Input, d adapt.Decision) {
			log.Info("link observed", "session", session, "input", in, "decision", d)
		}
	}
	return cfg
}

// turn returns the TURN settings. By default TURN listens beside media, which a reverse
// proxy does not hide, and TURN over TLS beside HTTPS.
func (c *Config) turn(media netip.AddrPort, https net.Addr, baseURL func() string) iceserver.Config {
	cfg := iceserver.Config{
		Address: withDefaultHost(c.TURN, media), Optional: c.TURN == defaultTURN, TLSAddress: withDefaultHost(c.TURNTLS, https),
		RelayPorts: c.TURNPorts, Advertised: len(c.Advertise) > 0,
	}
	cfg.TLSName = func() (name string) {
		for _, text := range []string{c.NodeURL, baseURL()} {
			if u, err := url.Parse(text); err == nil {
				name = cmp.Or(name, u.Hostname())
			}
		}
		return name
	}
	return cfg
}

// withDefaultHost completes a checked address with the host of another. It returns "" for
// an address that is switched off.
func withDefaultHost(address string, other fmt.Stringer) string {
	if !isSet(address) {
		return ""
	}
	host, port, _ := splitAddress(address)
	if host == "" {
		host, _, _ = net.SplitHostPort(other.String())
	}
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// mediaAddr returns the address for the media socket. Its default host is that of the
// HTTP listener, which has a resolved name and a working address family.
func (c *Config) mediaAddr(http net.Addr) (netip.AddrPort, error) {
	addr, err := netip.ParseAddrPort(withDefaultHost(cmp.Or(c.Media, ":"+strconv.Itoa(defaultMediaPort)), http))
	return addr, settingError("media", err)
}

// baseURL returns --url, or else the URL of the HTTP listener. It prefers a name that the
// certificate is valid for, and replaces a wildcard address with one of this machine.
func (c *Config) baseURL(http net.Addr, advertised []netip.Addr, file *tls.Certificate, log *slog.Logger) string {
	if c.URL != "" {
		return strings.TrimRight(c.URL, "/")
	}
	host, _, _ := splitAddress(c.HTTP) // Check has validated it
	if ip, err := netip.ParseAddr(host); len(c.ACMEDomains) > 0 {
		host = c.ACMEDomains[0]
	} else if host == "" || err == nil && ip.IsUnspecified() {
		host = c.reachableIP(advertised, log).String()
	}
	if file != nil && len(c.ACMEDomains) == 0 && !httpx.IsLoopback(host) {
		host = certifiedHost(file.Leaf, host, log)
	}
	_, port, _ := net.SplitHostPort(http.String())
	if c.hasTLS() && port == "443" || !c.hasTLS() && port == "80" {
		return c.scheme() + "://" + httpx.BracketHost(host)
	}
	return c.scheme() + "://" + net.JoinHostPort(host, port)
}

// certifiedHost returns host if the certificate is valid for it, and otherwise the
// certificate's first usable name. Clients would refuse session URLs with any other.
func certifiedHost(c *x509.Certificate, host string, log *slog.Logger) string {
	if c.VerifyHostname(host) == nil {
		return host
	}
	for _, name := range c.DNSNames {
		if !strings.HasPrefix(name, "*") && !httpx.IsLoopback(name) {
			return name
		}
	}
	log.Warn("clients will refuse session URLs: the certificate is not valid for their host; set --url to a name in the certificate, or get one for this host",
		"host", host, "certificate", c.DNSNames)
	return host
}

func (c *Config) reachableIP(advertised []netip.Addr, log *slog.Logger) netip.Addr {
	if len(advertised) == 0 {
		var err error
		if advertised, err = c.interfaceAddrs(); err != nil {
			log.Warn("no address was found for session URLs: set --url", "err", err)
		}
	}
	if len(advertised) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return advertised[0]
}
