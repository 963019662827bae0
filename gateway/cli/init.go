package cli

import (
	"cmp"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"golang.org/x/net/idna"

	"github.com/sluicemedia/sluice/internal/base/advice"
)

// initCmd holds the argument of `sluice init`.
type initCmd struct {
	Host string `arg:"" optional:"" default:"127.0.0.1" help:"Domain or IP address at which clients reach the node, optionally with a port. A public domain gets HTTPS. By default, only this machine can connect."`
}

//go:embed init.tmpl
var initTemplates string

// privateDomains are the top-level domains for which no public authority issues certificates.
var privateDomains = []string{"arpa", "corp", "home", "internal", "lan", "local", "localdomain", "test"}

// site is what the templates of init describe.
type site struct {
	Host, Listen, URL string
	Port              uint64
	Local, HTTPS      bool
	Key               string
}

// Network returns the likely network of the site's cameras.
func (s site) Network() string {
	if ip, err := netip.ParseAddr(s.Host); err == nil && ip.Is4() && ip.IsPrivate() {
		return netip.PrefixFrom(ip, 24).Masked().String()
	}
	return "192.168.1.0/24"
}

// System returns the system whose commands the templates recommend.
func (site) System() advice.System { return advice.Local }

// OtherURL returns the URL, or "" if commands use it by default.
func (s site) OtherURL() string {
	if s.URL == "http://127.0.0.1:8080" {
		return ""
	}
	return s.URL
}

// parseSite accepts HOST, HOST:PORT, or a URL without a path.
func parseSite(text string) (site, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Is6() {
		text = "[" + text + "]"
	}
	if !strings.Contains(text, "://") {
		text = "//" + text
	}
	u, err := url.Parse(strings.TrimSuffix(text, "/"))
	if err != nil || *u != (url.URL{Scheme: u.Scheme, Host: u.Host}) || !slices.Contains([]string{"", "http", "https"}, u.Scheme) {
		return site{}, errSiteHost
	}
	s, err := parseSiteHost(u.Hostname())
	switch {
	case err != nil:
		return s, err
	case u.Scheme == "https" && !s.HTTPS:
		return s, errors.New("automatic HTTPS needs a public domain; leave out https://, and add tls-cert and tls-key to sluice.yaml")
	}
	scheme, port := "http", "8080"
	s.HTTPS = s.HTTPS && u.Scheme != "http"
	if s.HTTPS {
		scheme, port = "https", "443"
	}
	s.Port, err = strconv.ParseUint(cmp.Or(u.Port(), port), 10, 16)
	if err != nil || s.Port == 0 {
		return s, errors.New("the port must be from 1 to 65535")
	}
	port = strconv.FormatUint(s.Port, 10)
	s.Listen, s.URL = ":"+port, scheme+"://"+net.JoinHostPort(s.Host, port)
	switch {
	case s.Local:
		s.Listen = net.JoinHostPort(s.Host, port)
	case s.HTTPS:
		s.URL = strings.TrimSuffix(s.URL, ":443")
	}
	return s, nil
}

var errSiteHost = errors.New("give the domain or IP address at which clients reach this machine, such as media.example.org or 192.168.1.10:8080")

func parseSiteHost(host string) (site, error) {
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		ip = ip.Unmap()
		if ip.Zone() != "" || !ip.IsGlobalUnicast() && !ip.IsLoopback() {
			return site{}, errSiteHost
		}
		return site{Host: ip.String(), Local: ip.IsLoopback()}, nil
	}
	name, err := idna.New(idna.MapForLookup(), idna.VerifyDNSLength(true)).ToASCII(strings.TrimSuffix(host, "."))
	top := name[strings.LastIndex(name, ".")+1:]
	if err != nil || strings.Trim(top, "0123456789") == "" { // a mistyped address
		return site{}, errSiteHost
	}
	return site{Host: name, HTTPS: top != name && !slices.Contains(privateDomains, top)}, nil
}

// run writes all files or none.
func (c initCmd) run(stdout io.Writer) error {
	s, err := parseSite(strings.TrimSpace(c.Host))
	if err != nil {
		return &statusError{statusNotRun, fmt.Errorf("%.80q: %w", c.Host, err)}
	}
	s.Key = strings.ToLower(rand.Text())
	templates := template.Must(template.New("").Parse(initTemplates))
	var created []string
	for _, name := range []string{initConfig, "keys.txt", "admin.txt"} {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // a constant name
		if err == nil {
			created, err = append(created, name), errors.Join(templates.ExecuteTemplate(f, name, s), f.Sync(), f.Close())
		}
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%s exists; edit it, or run sluice init in an empty directory. %s", name, lostKeyHint)
		}
		if err != nil {
			for _, name := range created {
				err = errors.Join(err, os.Remove(name))
			}
			return fmt.Errorf("nothing was written: %w", err)
		}
	}
	return templates.ExecuteTemplate(stdout, "next", s)
}
