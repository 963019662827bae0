package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
)

// Target describes the server that Visit checks.
type Target struct {
	// URL is the base URL of a node, or that of a WHIP or WHEP endpoint of any server.
	URL string
	// Room is a room for which the token is valid. If it is empty, Visit generates a
	// room and also tests media in it.
	Room  string
	Token string
	// Insecure continues, and sends the token, even if the certificate is invalid.
	Insecure bool
	// Patience is the timeout for each network path. Zero means 3 s.
	Patience time.Duration
}

// remoteCheck holds the state of one call of Visit.
type remoteCheck struct {
	target     Target
	base       *url.URL
	whip, whep string // endpoints
	rooms      string // URL of the room list; empty if the target is an endpoint
	storage    string // URL of the list of stored video; likewise
	me         string // URL of the caller's and the node's description; likewise
	node       string // URL of the node that responds; likewise
	nodes      string // URL of the list of nodes; likewise
	ownRoom    bool   // the room was generated
	viewer     bool   // the URL is a WHEP endpoint
	client     *http.Client
	tls        *tls.Config // for TURN
	report     *Report
	addresses  []netip.Addr // of the URL's host
}

// Visit checks a running server from outside and ends every session that it opens. It
// returns an error only for an invalid Target; problems with the server are in the
// report.
func Visit(ctx context.Context, t Target) (*Report, error) {
	t.Patience = cmp.Or(t.Patience, defaultTimeout)
	v := &remoteCheck{target: t, report: &Report{URL: t.URL, Results: []Result{}}}
	if err := v.resolveEndpoints(); err != nil {
		return nil, err
	}
	began := time.Now()
	v.tls = &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: t.Insecure} //nolint:gosec // requested by the operator
	v.client = newClient(nil)
	defer v.client.CloseIdleConnections()
	if v.checkReachable(ctx) && v.checkTLS(ctx) && v.checkPreflight(ctx) {
		v.checkSession(ctx)
		if v.rooms != "" {
			v.report.add("rooms", time.Now(), v.roomWarnings(ctx)...)
			v.report.add("storage", time.Now(), v.storageWarnings(ctx)...)
			v.report.add("config", time.Now(), v.reloadWarning(ctx)...)
			v.report.add("ffmpeg", time.Now(), v.nodeFFmpeg(ctx)...)
		}
	}
	v.report.Summary.Duration = time.Since(began).Milliseconds()
	return v.report, nil
}

// resolveEndpoints derives the WHIP and WHEP endpoints from the target URL. A path with
// a "whip" or "whep" segment is an endpoint. The other endpoint then has the same path
// with that segment swapped, as on most servers.
func (v *remoteCheck) resolveEndpoints() error {
	u, err := url.Parse(v.target.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return fmt.Errorf("%q is not an http or https URL, such as https://media.example.org", v.target.URL)
	}
	if u.User != nil || u.Fragment != "" {
		return errors.New("the URL must not contain a user or a fragment")
	}
	v.base = u
	segments := strings.Split(u.Path, "/")
	if i := slices.IndexFunc(segments, func(s string) bool { return s == "whip" || s == "whep" }); i >= 0 {
		if v.target.Room != "" {
			return errors.New("an endpoint URL already includes the room: omit --room, or use the base URL")
		}
		v.viewer = segments[i] == "whep"
		at := func(word string) string {
			segments[i] = word
			return u.Scheme + "://" + u.Host + strings.Join(segments, "/") + query(u)
		}
		v.whip, v.whep = at("whip"), at("whep")
		return nil
	}
	base, room, name := strings.TrimRight(u.Scheme+"://"+u.Host+u.Path, "/"), v.target.Room, newRoomName()
	v.ownRoom = room == ""
	if v.ownRoom {
		room = name
	}
	v.whip, v.whep = base+"/whip/"+url.PathEscape(room), base+"/whep/"+url.PathEscape(room)
	v.rooms, v.me = base+"/v1/rooms", base+"/v1/me"
	v.storage, v.node, v.nodes = base+"/v1/storage", base+"/v1/nodes/self", base+"/v1/nodes"
	if !v.ownRoom {
		v.whip += "/" + name // a separate publication, so that a live one is not replaced
	}
	return nil
}

func newRoomName() string { return "doctor-" + strings.ToLower(rand.Text()[:8]) }

func query(u *url.URL) string {
	if u.RawQuery == "" {
		return ""
	}
	return "?" + u.RawQuery
}

func (v *remoteCheck) port() string {
	if p := v.base.Port(); p != "" {
		return p
	}
	if v.base.Scheme == "https" {
		return "443"
	}
	return "80"
}

// checkReachable dials every address of the host and reports whether any accepts.
func (v *remoteCheck) checkReachable(ctx context.Context) bool {
	began, host := time.Now(), v.base.Hostname()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var err error
	v.addresses, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil || len(v.addresses) == 0 {
		v.report.add("name", began, fault(fmt.Sprintf("create an A or AAAA record with the address of the server; dig %s shows the current records", host),
			"%s has no address: %v", host, err))
		return false
	}
	var results []Result
	reached := false
	for i, a := range v.addresses {
		a = a.Unmap()
		v.addresses[i] = a
		start := time.Now()
		dial, stop := context.WithTimeout(ctx, v.target.Patience)
		c, err := new(net.Dialer).DialContext(dial, "tcp", net.JoinHostPort(a.String(), v.port()))
		stop()
		var r Result
		switch {
		case err == nil:
			_ = c.Close() // nothing was sent
			reached = true
			r = pass("responds")
		case isUnreachable(err) && len(v.addresses) > 1:
			r = unjudged("", "no route from this machine: %s", shortError(err))
		case isConnRefused(err):
			r = fault(fmt.Sprintf("check the listener on the server (%s): --http needs an address that other machines can reach, not 127.0.0.1", advice.Local.FindListener("tcp", v.port())), "connection refused")
		default:
			r = fault(fmt.Sprintf("open TCP port %s on the server (ufw allow %s/tcp) and in the provider's firewall", v.port(), v.port()), "%s", describeTimeout(err))
		}
		results = append(results, r.withTarget(net.JoinHostPort(a.String(), v.port())).withDuration(start))
	}
	v.report.add("http", began, results...)
	return reached
}

// checkTLS evaluates the certificate and reports whether the checks may continue. A
// token is never sent to an unverified server, unless Insecure is set.
func (v *remoteCheck) checkTLS(ctx context.Context) bool {
	began := time.Now()
	if v.base.Scheme == "http" {
		r := pass("none needed: the server is on this machine")
		if !v.isLocal() {
			r = warning("use --acme-domains NAME, or --tls-cert and --tls-key, or a TLS proxy in front of the node", "there is none: browsers allow camera access only on https pages, and tokens are sent in clear text")
		}
		v.report.add("certificate", began, r)
		return true
	}
	dial, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	var chain []*x509.Certificate
	c, err := (&tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // the certificate is evaluated below
		ServerName:         v.base.Hostname(),
		VerifyConnection: func(s tls.ConnectionState) error {
			chain = s.PeerCertificates
			return nil
		},
	}}).DialContext(dial, "tcp", net.JoinHostPort(v.base.Hostname(), v.port()))
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // a TLS alert
		v.report.add("certificate", began, fault("with --acme-domains, look for \"certificate not received\" in the server's log; otherwise check --tls-cert and the name in the URL",
			"the server has no certificate for %s: %v", v.base.Hostname(), shortError(err)))
		return false
	}
	if err != nil || len(chain) == 0 {
		v.report.add("certificate", began, fault("check that the port serves HTTPS (--tls-cert and --tls-key), or use http:// in the URL", "no TLS: %v", shortError(err)))
		return false
	}
	_ = c.Close() // no request was sent
	r := evaluateCertificate(chain, v.base.Hostname(), "", time.Now())
	if r.Verdict == OK || v.target.Insecure || v.target.Token == "" {
		v.report.add("certificate", began, r)
		return true
	}
	_, err = chain[0].Verify(x509.VerifyOptions{DNSName: v.base.Hostname(), Intermediates: pool(chain[1:])})
	v.report.add("certificate", began, r)
	if err == nil {
		return true
	}
	v.report.add("token", time.Now(), unjudged("fix the certificate, or use --insecure", "the token is not sent to a server whose certificate cannot be verified"))
	v.report.Partial = true
	return false
}

func pool(list []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range list {
		p.AddCert(c)
	}
	return p
}

// isLocal reports whether all addresses of the server are loopback.
func (v *remoteCheck) isLocal() bool {
	return !slices.ContainsFunc(v.addresses, func(a netip.Addr) bool { return !a.Unmap().IsLoopback() })
}

const (
	// The Date header has a resolution of one second, and the response may have been
	// delayed.
	clockWarning = 5 * time.Second
	clockFault   = 60 * time.Second
)

// checkPreflight sends a CORS preflight request and checks the response's CORS and Date
// headers. It reports whether there was a response.
func (v *remoteCheck) checkPreflight(ctx context.Context) bool {
	began := time.Now()
	const origin = "https://doctor.invalid"
	r, err := fetch(ctx, v.client, http.MethodOptions, v.whip, http.Header{
		"Origin": {origin}, "Access-Control-Request-Method": {http.MethodPost}, "Access-Control-Request-Headers": {"authorization,content-type"},
	}, nil)
	if err != nil {
		v.report.add("cors", began, fault("see the logs of the server and of any proxy in front of it", "the port is open, but a request gets no response: %v", shortError(err)))
		return false
	}
	v.report.add("clock", began, evaluateDate(r.header.Get("Date"), time.Now(), r.took))
	allowed, methods, headers := r.header.Get("Access-Control-Allow-Origin"), r.header.Get("Access-Control-Allow-Methods"), strings.ToLower(r.header.Get("Access-Control-Allow-Headers"))
	const remedy = "forward OPTIONS to the node and its Access-Control headers to the client; the proxy must not add its own: docs/reverse-proxy.md"
	switch {
	case r.status/100 != 2:
		v.report.add("cors", began, warning(remedy, "pages on other origins cannot publish or play: OPTIONS returns %d", r.status))
	case allowed != "*" && allowed != origin:
		v.report.add("cors", began, warning(remedy, "pages on other origins cannot publish or play: Access-Control-Allow-Origin is %q", allowed))
	case !strings.Contains(headers, "authorization") || !strings.Contains(headers, "content-type") && headers != "*" || methods != "" && methods != "*" && !strings.Contains(methods, http.MethodPost):
		v.report.add("cors", began, warning(remedy, "pages on other origins may not send POST with Authorization and Content-Type: %q, %q", methods, headers))
	default:
		v.report.add("cors", began, pass("pages on any origin may publish and play"))
	}
	return true
}

func evaluateDate(text string, now time.Time, took time.Duration) Result {
	date, err := http.ParseTime(text)
	if err != nil {
		return unjudged("compare date -u on both machines", "the server sends no valid Date header")
	}
	off := date.Sub(now.Add(-took / 2)).Round(time.Second)
	remedy := "run " + advice.Local.SyncClock() + " on the machine whose clock is wrong"
	switch distance := off.Abs(); {
	case distance > clockFault:
		return fault(remedy, "the server's clock and that of this machine are %s apart: tokens and TURN credentials are refused", distance)
	case distance > clockWarning:
		return warning(remedy, "the server's clock and that of this machine are %s apart", distance)
	default:
		return pass("the server's clock matches this machine's")
	}
}
