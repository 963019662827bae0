package doctor

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/base/bounded"
)

// expiryWarning is how long before its expiry a certificate causes a warning. Automatic
// renewal happens earlier.
const expiryWarning = 14 * 24 * time.Hour

// checkCertificate loads the certificate files as the node does and evaluates them as a
// client would.
func checkCertificate(_ context.Context, n *Node) []Result {
	if n.Cert == "" {
		if n.Exposed {
			return nil // the node itself warns about plain HTTP, and so does Visit
		}
		return []Result{pass("none needed: only this machine can connect")}
	}
	pair, err := bounded.LoadKeyPair(n.Cert, n.Key)
	if err != nil {
		return []Result{fault(fmt.Sprintf("set --tls-cert and --tls-key to a matching certificate and key in PEM; inspect it with openssl x509 -in %s -noout -text", n.Cert),
			"the certificate cannot be served: %v", err)}
	}
	chain := []*x509.Certificate{pair.Leaf}
	for _, der := range pair.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return []Result{fault("put only PEM certificates into "+n.Cert, "the chain cannot be read: %v", err)}
		}
		chain = append(chain, c)
	}
	host := ""
	if u, err := url.Parse(n.URL); err == nil {
		host = u.Hostname()
	}
	return []Result{evaluateCertificate(chain, host, n.Cert, time.Now())}
}

// evaluateCertificate reports whether clients will accept a chain. An empty host skips
// the name check. file is the chain's file, or "" if it came from a handshake.
func evaluateCertificate(chain []*x509.Certificate, host, file string, now time.Time) Result {
	leaf := chain[0]
	names := strings.Join(namesOf(leaf), ", ")
	where := "on the server: --tls-cert and --tls-key are reloaded when the files change"
	if file != "" {
		where = "into " + file
	}
	renew := "renew it with certbot renew or the tool that issued it, then put it " + where
	switch {
	case now.After(leaf.NotAfter):
		return fault(renew, "the certificate of %s expired on %s", names, formatTime(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fault("check the clock with "+advice.Local.CheckClock()+"; if it is right, wait or get a certificate that is valid now",
			"the certificate of %s is not valid before %s", names, formatTime(leaf.NotBefore))
	case host != "" && leaf.VerifyHostname(host) != nil:
		if _, err := netip.ParseAddr(host); err == nil { // few authorities certify addresses
			return fault("use a URL with a name that the certificate covers, and announce it with --url", "the certificate is for %s, not for %s", names, host)
		}
		return fault(fmt.Sprintf("get a certificate for %s (--acme-domains %s, or certbot certonly -d %s), or use a URL with a name that this one covers", host, host, host),
			"the certificate is for %s, not for %s", names, host)
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := leaf.Verify(x509.VerifyOptions{Intermediates: intermediates, CurrentTime: now})
	unknown := errors.As(err, new(x509.UnknownAuthorityError))
	switch {
	case unknown && (len(chain) > 1 || len(leaf.IssuingCertificateURL) == 0): // public CAs link to the issuer's certificate
		return warning("get one from a public CA such as Let's Encrypt: --acme-domains NAME, or certbot certonly -d NAME",
			"clients do not trust it by default: the certificate of %s is signed by %s", names, leaf.Issuer)
	case unknown:
		return fault("serve the whole chain: with certbot, use fullchain.pem instead of cert.pem",
			"the certificate of %s is served without that of its issuer, %s: browsers may accept it, but encoders do not", names, leaf.Issuer)
	case err != nil:
		return fault("get a new certificate", "the certificate of %s is invalid: %v", names, err)
	case leaf.NotAfter.Sub(now) < expiryWarning:
		return warning(renew, "the certificate of %s expires on %s", names, formatTime(leaf.NotAfter))
	default:
		return pass("valid for %s until %s", names, formatTime(leaf.NotAfter))
	}
}

func namesOf(c *x509.Certificate) []string {
	names := c.DNSNames
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		names = []string{"(no name)"}
	}
	return names
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
