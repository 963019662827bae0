package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/base/errno"
)

// probe is a session that is opened to check the SDP answer and the network paths. It
// never starts DTLS, so it does not replace a live publisher.
type probe struct {
	user, pwd string // for connectivity checks
	udp, tcp  []netip.AddrPort
	servers   []Server
	working   []Server // the servers that passed their check
	session   string   // session URL, or ""
	location  Result   // result of checking that URL
}

// checkSession opens a session, tests every path to it, and tests media if a path
// works.
func (v *remoteCheck) checkSession(ctx context.Context) {
	p := v.openProbe(ctx)
	if p == nil {
		return
	}
	reachable := v.checkPaths(ctx, p)
	v.deleteSession(ctx, p)
	if reachable {
		v.checkMedia(ctx, p.working)
	}
	v.checkOtherNodes(ctx, p)
}

// openProbe posts an offer to the target's endpoint and, if that refuses it, to the
// other one. It returns nil if neither gives a usable answer.
func (v *remoteCheck) openProbe(ctx context.Context) *probe {
	began := time.Now()
	var refused *response
	for _, publish := range []bool{!v.viewer, v.viewer} {
		verb, endpoint := "play", v.whep
		if publish {
			verb, endpoint = "publish", v.whip
		}
		offer, err := createOffer(publish)
		if err != nil {
			v.report.add("session", began, unjudged("run sluice doctor on another machine", "cannot create an offer: %v", err))
			return nil
		}
		r, err := v.post(ctx, endpoint, offer)
		if err != nil {
			v.report.add("session", began, fault("see the logs of the server and of any proxy in front of it", "an offer to %s gets no response: %s", verb, shortError(err)))
			return nil
		}
		if r.status == http.StatusCreated {
			p, err := v.parseAnswer(r, offer)
			if err == nil {
				answered := pass("an offer to %s is answered", verb)
				if name := nodeOf(p.session); name != "" {
					answered.Seen += " by the node " + name
				}
				v.report.add("session", began, answered.withDuration(began))
				v.report.add("location", began, p.location)
				return p
			}
			v.report.add("session", began, fault("make the proxy pass the answer unchanged: docs/reverse-proxy.md", "an offer to %s is accepted, but the answer is unusable: %v", verb, err))
			v.deleteSession(ctx, p)
			return nil
		}
		if refused == nil || r.status == http.StatusConflict { // "no stream" is more informative than "may not publish"
			refused = r
		}
		if !v.shouldTryOther(r.status) {
			break
		}
	}
	v.report.add("session", began, v.evaluateRefusal(refused))
	return nil
}

// shouldTryOther reports whether the other endpoint may accept an offer after a refusal
// with this status.
func (v *remoteCheck) shouldTryOther(status int) bool {
	switch status {
	case http.StatusUnauthorized:
		return v.target.Token != ""
	case http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusConflict:
		return true
	default:
		return false
	}
}

func (v *remoteCheck) post(ctx context.Context, endpoint, offer string) (*response, error) {
	h := http.Header{"Content-Type": {"application/sdp"}, "Origin": {"https://doctor.invalid"}}
	if v.target.Token != "" {
		h.Set("Authorization", "Bearer "+v.target.Token)
	}
	return fetch(ctx, v.client, http.MethodPost, endpoint, h, []byte(offer))
}

// createOffer returns an offer without candidates, which a reachable server does not
// need.
func createOffer(publish bool) (string, error) {
	pc, err := newPeer()
	if err != nil {
		return "", err
	}
	defer func() { _ = pc.Close() }() // it was never connected
	if publish {
		_, err = addSilence(pc)
	} else {
		err = addReceivers(pc)
	}
	if err != nil {
		return "", err
	}
	offer, err := pc.CreateOffer(nil)
	return offer.SDP, err
}

// evaluateRefusal returns the result for a refused offer.
func (v *remoteCheck) evaluateRefusal(r *response) Result {
	status := fmt.Sprintf("%d %s", r.status, http.StatusText(r.status))
	var problem struct{ Title, Detail string }
	if json.Unmarshal(r.body, &problem) == nil && problem.Title+problem.Detail != "" {
		status += " (" + strings.TrimSpace(problem.Title+" "+problem.Detail) + ")"
	}
	room := "the room"
	if v.ownRoom {
		room = "any room (*); for a token limited to one room, use --room NAME"
	}
	switch {
	case r.status == http.StatusUnauthorized && v.target.Token == "":
		v.report.Partial = true
		return unjudged("set SLUICE_TOKEN or --token-file FILE to a token with the publish and subscribe grants on "+room+
			"\ncreate one with sluice token --key-file KEY --room '*' --publish --subscribe --identity doctor --ttl 10m",
			"the server requires a token, so no further checks can run")
	case r.status == http.StatusUnauthorized, r.status == http.StatusForbidden:
		return fault("the token must be valid now and have the publish or subscribe grant on "+room, "the token is refused: %s", status)
	case r.status == http.StatusNotFound, r.status == http.StatusMethodNotAllowed:
		return fault("use the base URL of a node or the URL of a WHIP endpoint; a proxy must forward /whip/, /whep/ and /s/: docs/reverse-proxy.md",
			"there is no WHIP endpoint at %s: %s", v.whip, status)
	case r.status == http.StatusConflict:
		v.report.Partial = true
		return unjudged("try again while a publisher is live, or with a token that may publish", "no stream is live there, and the token may only play: %s", status)
	case r.status == http.StatusBadGateway, r.status == http.StatusGatewayTimeout:
		return fault("start the node, and check its address in the proxy: docs/reverse-proxy.md", "the proxy does not reach the node: %s", status)
	case r.status == http.StatusServiceUnavailable, r.status == http.StatusTooManyRequests:
		return warning("try again later, or add nodes: docs/cluster.md", "the server is full or shutting down: %s", status)
	default:
		return fault("check that the proxy in front of the node forwards POST with application/sdp unchanged", "an offer is refused: %s", status)
	}
}

// parseAnswer parses the response to an offer. The probe is valid for deleteSession
// even if there is an error.
func (v *remoteCheck) parseAnswer(r *response, offer string) (*probe, error) {
	p := &probe{servers: serversOf(r.header)}
	at, err := r.from.Parse(r.header.Get("Location"))
	const remedy = "set --url https://NAME to the URL that clients use; a proxy must pass Location unchanged"
	switch {
	case r.header.Get("Location") == "" || err != nil:
		p.location = fault(remedy, "the answer has no session URL: clients cannot end their sessions or change networks")
	case at.Scheme != r.from.Scheme || at.Host != r.from.Host:
		p.session, p.location = at.String(), v.evaluateLocation(at, r.from, remedy)
	default:
		p.session, p.location = at.String(), pass("session URLs are at %s://%s, like the service", at.Scheme, at.Host)
	}
	text := string(r.body)
	p.user, p.pwd = attribute(text, "ice-ufrag")+":"+attribute(offer, "ice-ufrag"), attribute(text, "ice-pwd")
	if p.pwd == "" {
		return p, errors.New("it has no ICE credentials")
	}
	p.readCandidates(text)
	return p, nil
}

func (v *remoteCheck) evaluateLocation(at, from *url.URL, remedy string) Result {
	if from.Scheme == "https" && at.Scheme == "http" {
		return fault(remedy, "session URLs begin with http://%s, which https pages may not use", at.Host)
	}
	if a, err := netip.ParseAddr(at.Hostname()); err == nil && !isPublic(a) && !v.isLocal() && hostOf(from.String()) != at.Hostname() {
		return fault(remedy, "session URLs begin with %s://%s, which clients cannot reach", at.Scheme, at.Host)
	}
	if at.Scheme == from.Scheme && at.Hostname() == from.Hostname() {
		return warning(remedy+", with the port that a router or container publishes",
			"session URLs begin with %s://%s, but the service is at %s: clients may be unable to end their sessions", at.Scheme, at.Host, from.Host)
	}
	return pass("session URLs are at %s://%s", at.Scheme, at.Host)
}

// attribute returns the first value of an SDP attribute, or "".
func attribute(sdp, name string) string {
	for line := range strings.Lines(sdp) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "a="+name+":"); ok {
			return value
		}
	}
	return ""
}

// maxCandidates limits how many addresses one answer can make doctor contact.
const maxCandidates = 16

func (p *probe) readCandidates(sdp string) {
	seen := map[string]bool{}
	for line := range strings.Lines(sdp) {
		rest, ok := strings.CutPrefix(strings.TrimSpace(line), "a=candidate:")
		f := strings.Fields(rest)
		if !ok || len(f) < 8 || f[1] != "1" || len(seen) == maxCandidates {
			continue
		}
		network, key := strings.ToLower(f[2]), strings.ToLower(f[2])+" "+net.JoinHostPort(f[4], f[5])
		ip, err := netip.ParseAddr(f[4])
		port, portErr := strconv.ParseUint(f[5], 10, 16)
		if err != nil || portErr != nil || seen[key] || port == 0 {
			continue
		}
		seen[key] = true
		at := netip.AddrPortFrom(ip.Unmap(), uint16(port))
		switch {
		case network == "udp":
			p.udp = append(p.udp, at)
		case network == "tcp" && !strings.Contains(rest, "tcptype active"):
			p.tcp = append(p.tcp, at)
		}
	}
}

// checkPaths tests UDP, TCP and TURN concurrently and reports whether any reaches the
// media address.
func (v *remoteCheck) checkPaths(ctx context.Context, p *probe) bool {
	check, err := connectivityCheck(p.user, p.pwd, 0)
	if err != nil {
		v.report.add("udp", time.Now(), fault("", "cannot build a connectivity check from the answer: %v", err))
		return false
	}
	began := time.Now()
	v.report.add("candidates", began, v.evaluateCandidates(p))
	timeoutCtx, cancel := context.WithTimeout(ctx, v.target.Patience)
	defer cancel()
	tester := serverTester{tls: v.tls, timeout: v.target.Patience, peers: p.udp, request: check}
	var tcp, relays []Result
	var mtu Result
	var wg sync.WaitGroup
	wg.Go(func() { tcp = v.tryTCP(timeoutCtx, p, check) })
	wg.Go(func() { relays = tester.try(ctx, p.servers) })
	udp, udpAddr := v.tryUDP(timeoutCtx, p, check)
	if udpAddr.IsValid() {
		mtuCtx, cancel := context.WithTimeout(ctx, v.target.Patience)
		mtu = checkPathMTU(mtuCtx, udpAddr, p)
		cancel()
	}
	wg.Wait()
	v.report.add("udp", began, udp...)
	if udpAddr.IsValid() {
		v.report.add("mtu", began, mtu)
	}
	v.report.add("tcp", began, tcp...)
	// Broken servers would only delay the media check.
	for i, r := range relays {
		if r.Verdict == OK {
			p.working = append(p.working, p.servers[i])
		}
	}
	if len(relays) == 0 {
		relays = []Result{unjudged("enable --turn and --turn-tls for clients behind firewalls, or list other servers in --ice-servers-file", "the server announces no TURN server")}
	}
	v.report.add("turn", began, relays...)
	return udpAddr.IsValid() || slices.ContainsFunc(append(tcp, relays...), func(r Result) bool {
		return r.Verdict == OK && !strings.HasPrefix(r.Target, "stun")
	})
}

// evaluateCandidates compares the candidate addresses with the addresses of the
// service.
func (v *remoteCheck) evaluateCandidates(p *probe) Result {
	var list []netip.Addr
	for _, c := range append(slices.Clip(p.udp), p.tcp...) {
		if !slices.Contains(list, c.Addr()) {
			list = append(list, c.Addr())
		}
	}
	const remedy = "set --advertise to the public address of the server; in a container, to that of its host"
	switch {
	case len(list) == 0:
		return fault(remedy, "the answer has no usable candidates")
	case !anyPublic(v.addresses) && !v.isLocal() && allLoopback(list):
		return fault("set --media to an address that other machines can reach, such as 0.0.0.0:8189, or connect the machine to a network", "clients are told to send media to %s, which is their own loopback address", joinAddrs(list))
	case anyPublic(v.addresses) && !anyPublic(list):
		return fault(remedy, "the service is at %s, but clients are told to send media to %s, which only its own network can reach", joinAddrs(v.addresses), joinAddrs(list))
	case !v.isLocal() && len(v.addresses) > 0 && !sharesFamily(v.addresses, list):
		return warning("add an address of the service's IP version to --advertise, and listen on both with --media [::]:8189",
			"the service is at %s, but media goes only to %s: clients without that IP version cannot connect", joinAddrs(v.addresses), joinAddrs(list))
	case anyPublic(v.addresses) && !isPublic(list[0]):
		return warning("put the public address first in --advertise. A proxy must keep Host or send X-Forwarded-For", "the first candidate is %s, which only the server's own network can reach: ffmpeg tries no other", list[0])
	case allLoopback(list):
		return pass("media goes to %s. "+firefoxHint, joinAddrs(list), slices.Concat(p.udp, p.tcp)[0].Port())
	default:
		return pass("media goes to %s", joinAddrs(list))
	}
}

// sharesFamily reports whether two lists have addresses of the same IP version.
func sharesFamily(a, b []netip.Addr) bool {
	return slices.ContainsFunc(a, func(x netip.Addr) bool {
		return slices.ContainsFunc(b, func(y netip.Addr) bool { return x.Unmap().Is4() == y.Unmap().Is4() })
	})
}

func allLoopback(list []netip.Addr) bool {
	for _, a := range list {
		if !a.IsLoopback() {
			return false
		}
	}
	return true
}

// tryUDP sends a connectivity check to every UDP candidate. It returns the results and
// the first address that responded.
func (v *remoteCheck) tryUDP(ctx context.Context, p *probe, check *stun.Message) ([]Result, netip.AddrPort) {
	if len(p.udp) == 0 {
		return []Result{warning("set --media to an address for both UDP and TCP", "the answer has no UDP candidate: media takes a slower path")}, netip.AddrPort{}
	}
	results := tryEach(p.udp, func(at netip.AddrPort) Result {
		_, err := exchangeUDP(ctx, at, check)
		switch {
		case err == nil:
			return pass("responds")
		case isUnreachable(err) && len(p.udp) > 1:
			return unjudged("", "no route from this machine: %s", shortError(err))
		default:
			remedy := openUDPRemedy(at.Port())
			if slices.Contains(v.addresses, at.Addr()) {
				remedy += ". If that address is a proxy's, advertise the server's own"
			} else {
				remedy = fmt.Sprintf("check that %s is the server's address (--advertise sets it); if it is, %s", at.Addr(), remedy)
			}
			return fault(remedy, "%s", describeTimeout(err))
		}
	})
	for i, r := range results {
		if r.Verdict != OK {
			continue
		}
		for j := range results { // clients find the working address, but lose time
			if results[j].Verdict == Fault {
				results[j].Verdict = Warning
			}
		}
		if i > 0 {
			remedy := fmt.Sprintf("give encoders on this network a URL with the address %s, or %s", p.udp[i].Addr(), openUDPRemedy(p.udp[0].Port()))
			results[0] = warning(remedy, "the first candidate does not respond, although %s does: ffmpeg tries no other", p.udp[i]).withTarget(p.udp[0].String())
		}
		return results, p.udp[i]
	}
	return results, netip.AddrPort{}
}

func openUDPRemedy(port uint16) string {
	return fmt.Sprintf("open UDP port %d on the server (ufw allow %d/udp) and in the provider's firewall; a container must publish it: docker run -p %d:%d/udp. "+
		"If it is published under another number, add that to the address: --advertise HOST:PORT", port, port, port, port)
}

func (v *remoteCheck) tryTCP(ctx context.Context, p *probe, check *stun.Message) []Result {
	if len(p.tcp) == 0 {
		return []Result{unjudged("clients whose network blocks UDP need TURN over TCP or TLS", "the answer has no TCP candidate")}
	}
	return tryEach(p.tcp, func(at netip.AddrPort) Result {
		_, err := exchangeTCP(ctx, at, check)
		switch {
		case err == nil:
			return pass("responds")
		case isUnreachable(err) && len(p.tcp) > 1:
			return unjudged("", "no route from this machine: %s", shortError(err))
		default:
			return warning(fmt.Sprintf("open TCP port %d: ufw allow %d/tcp; docker run -p %d:%d/tcp", at.Port(), at.Port(), at.Port(), at.Port()),
				"%s: clients whose network blocks UDP cannot use this address", describeTimeout(err))
		}
	})
}

func tryEach(list []netip.AddrPort, try func(netip.AddrPort) Result) []Result {
	results := make([]Result, len(list))
	var wg sync.WaitGroup
	for i, at := range list {
		wg.Go(func() {
			began := time.Now()
			results[i] = try(at).withTarget(at.String()).withDuration(began)
		})
	}
	wg.Wait()
	return results
}

// isUnreachable reports whether this machine could not even send, for example for lack
// of IPv6.
func isUnreachable(err error) bool {
	return errno.Is(err, syscall.ENETUNREACH) || errno.Is(err, syscall.EHOSTUNREACH) || errno.Is(err, syscall.EADDRNOTAVAIL)
}

func isConnRefused(err error) bool { return errno.Is(err, syscall.ECONNREFUSED) }

// probeSizes are UDP payload sizes in descending order: first those that fill the
// packets of common links, then those that media needs.
var probeSizes = []int{1472, 1452, 1412, 1372, 1312, 1252, 1232, 1200, 1000}

// checkPathMTU finds the largest datagram that reaches the server unfragmented.
func checkPathMTU(ctx context.Context, at netip.AddrPort, p *probe) Result {
	began := time.Now()
	c, err := net.ListenUDP("udp", nil)
	if err != nil {
		return unjudged("", "%v", err)
	}
	defer func() { _ = c.Close() }() // nothing is left to be sent
	caveat := ""
	if setDontFragment(c) != nil {
		caveat = ", possibly fragmented"
	}
	var requests []*stun.Message
	for _, size := range probeSizes {
		m, err := paddedCheck(p.user, p.pwd, size)
		if err != nil {
			return unjudged("", "%v", err)
		}
		requests = append(requests, m)
	}
	answers, err := exchange(ctx, c, net.UDPAddrFromAddrPort(at), requests...)
	if err != nil {
		return fault("look for a tunnel on the path and set its MTU: "+advice.Local.SetMTU("NAME", 1280),
			"small packets arrive, but none of %d bytes: clients connect but receive no video", probeSizes[len(probeSizes)-1]).withDuration(began)
	}
	for i, size := range probeSizes {
		if answers[i] == nil {
			continue
		}
		if size < 1232 { // the UDP payload that any IPv6 link carries; media packets are sized for it
			return fault("look for a tunnel on the path and set its MTU to 1280 or more: "+advice.Local.SetMTU("NAME", 1280),
				"datagrams of %d bytes arrive, but none of %d: clients connect but receive no video", size, probeSizes[i-1]).withDuration(began)
		}
		return pass("datagrams of %d bytes arrive at the server%s; the way back is not tested", size, caveat).withDuration(began)
	}
	return unjudged("", "no datagram was answered").withDuration(began)
}

// requestDelete sends the DELETE of a probe, even if ctx is done.
func (v *remoteCheck) requestDelete(ctx context.Context, p *probe) (*response, error) {
	h := http.Header{}
	if v.target.Token != "" && hostOf(p.session) == v.base.Hostname() {
		h.Set("Authorization", "Bearer "+v.target.Token)
	}
	return fetch(context.WithoutCancel(ctx), v.client, http.MethodDelete, p.session, h, nil)
}

// deleteSession ends the probe's session and reports the result as the check "end".
func (v *remoteCheck) deleteSession(ctx context.Context, p *probe) {
	if p == nil || p.session == "" {
		return
	}
	began := time.Now()
	r, err := v.requestDelete(ctx, p)
	switch {
	case err != nil:
		v.report.add("end", began, fault("make the session URL reach the node: check --url, and forward /s/ in the proxy", "the session cannot be ended: %s", shortError(err)))
	case r.status == http.StatusNotFound:
		v.report.add("end", began, fault("include the proxy's path prefix in --url, and forward /s/ in the proxy", "the session cannot be ended: DELETE returns 404"))
	case r.status/100 != 2:
		v.report.add("end", began, fault("forward DELETE and PATCH to the node: docs/reverse-proxy.md", "the session cannot be ended: DELETE returns %d", r.status))
	case r.certificate != nil && hostOf(p.session) != v.base.Hostname() && !v.target.Insecure && r.certificate.VerifyHostname(hostOf(p.session)) != nil:
		v.report.add("end", began, fault("set --url to a name that the certificate covers", "clients cannot end their sessions: the certificate at %s is for %s", hostOf(p.session), strings.Join(namesOf(r.certificate), ", ")))
	default:
		v.report.add("end", began, pass("sessions can be ended"))
	}
}
