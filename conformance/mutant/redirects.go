package mutant

import (
	"crypto/rand"
	"net/http"
	"strconv"
	"strings"
)

// redirectsParam is the query parameter that counts the redirects of an offer.
const redirectsParam = "led"

// redirectFaults returns the faults of clusters. The proxy simulates all nodes by
// redirecting offers to itself.
func redirectFaults() map[string]behaviour {
	const reason = "they send offers and follow no redirect, or run into the fault"
	faults := map[string]behaviour{
		"redirect-relative": {before: func(x *exchange) {
			if x.redirectOffer("WHIP", 1) {
				x.reply.Set("Location", strings.TrimPrefix(x.reply.Get("Location"), x.proxy.URL))
			}
		}, also: []string{"WHIP", "WHEP"}},
		"redirect-needs-token": {before: func(x *exchange) {
			if !x.redirectOffer("WHIP", 1) && x.isWHIP(endpoint, http.MethodPost) && x.request.Header.Get("Authorization") == "" {
				x.fail(http.StatusUnauthorized, "unauthorized")
			}
		}, also: []string{"WHIP", "WHEP"}, needs: NeedsTokens},
		"redirect-without-cors": {before: func(x *exchange) {
			if x.redirectOffer("WHIP", 1) {
				x.reply.Del("Access-Control-Allow-Origin")
			}
		}, also: []string{"WHIP", "WHEP"}},
		"redirect-twice": {before: func(x *exchange) { x.redirectOffer("WHIP", 2) }, also: []string{"WHIP", "WHEP"}},
		"two-winners": {before: func(x *exchange) {
			if x.redirectOffer("WHIP", 1) || !x.isWHIP(endpoint, http.MethodPost) {
				return
			}
			x.url.Path += "/" + rand.Text() // a separate publication for each publisher
		}, also: []string{"WHIP", "WHEP"}},
		"whep-redirect-relative": {before: func(x *exchange) {
			if x.redirectOffer("WHEP", 1) {
				x.reply.Set("Location", strings.TrimPrefix(x.reply.Get("Location"), x.proxy.URL))
			}
		}, also: []string{"WHEP"}},
		"whep-session-redirected": {before: func(x *exchange) {
			if x.protocol == "WHEP" && x.urlKind == resource && x.request.URL.Query().Get(redirectsParam) == "" {
				x.redirect(1)
			}
		}, also: []string{"WHEP"}},
		"whep-head-redirected": {before: func(x *exchange) {
			if !x.redirectOffer("WHEP", 1) && x.isWHEP(endpoint, http.MethodHead) {
				x.redirect(1)
			}
		}, also: []string{"WHEP"}},
	}
	for name, b := range faults {
		b.reason = reason
		faults[name] = b
	}
	return faults
}

// redirectOffer redirects an offer of the protocol unless it was already redirected
// times times. It reports whether it redirected.
func (x *exchange) redirectOffer(protocol string, times int) bool {
	count, _ := strconv.Atoi(x.request.URL.Query().Get(redirectsParam)) // 0 if absent
	if x.protocol != protocol || x.urlKind != endpoint || x.request.Method != http.MethodPost || count >= times {
		return false
	}
	x.redirect(count + 1)
	return true
}

func (x *exchange) redirect(count int) {
	x.status = http.StatusTemporaryRedirect
	x.reply.Set("Location", x.proxy.URL+x.request.URL.Path+"?"+redirectsParam+"="+strconv.Itoa(count))
	x.reply.Set("Access-Control-Allow-Origin", "*")
	x.reply.Set("Access-Control-Expose-Headers", "Location")
}
