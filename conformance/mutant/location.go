package mutant

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"
)

// locationFault returns a fault that rewrites the Location of a publisher's session.
func locationFault(f func(x *exchange, location string) string) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.created() {
			x.reply.Set("Location", f(x, x.reply.Get("Location")))
		}
	}}
}

// etagFault returns a fault that rewrites the ETag of a publisher's session, including
// after restarts.
func etagFault(f func(x *exchange, etag string) string) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.protocol == "WHIP" && (x.created() || x.restarted()) {
			x.setETag(f(x, x.reply.Get("ETag")))
		}
	}}
}

func locationFaults() map[string]behaviour {
	return map[string]behaviour{
		"location-guessable": locationFault(func(x *exchange, location string) string {
			short := "/s/" + strings.ToLower(rand.Text()[:9])
			if u, err := url.Parse(location); err == nil {
				x.proxy.alias(short, u.Path)
			}
			return x.proxy.URL + short
		}),
		"location-relative": locationFault(func(x *exchange, location string) string {
			return strings.TrimPrefix(location, x.proxy.URL)
		}),
		"location-query": locationFault(func(_ *exchange, location string) string { return location + "?secret=1" }),
		"location-host": locationFault(func(x *exchange, location string) string {
			return strings.Replace(location, x.proxy.URL, "http://"+x.request.Host, 1)
		}),
		"etag-none": behaviour{after: func(x *exchange) {
			if x.created() {
				x.reply.Del("ETag")
			}
		}}.alsoFails("nothing can be patched without it", "WHIP-ETAG", "WHIP-PATCH", "WHIP-TRK", "WHIP-RST", "WHIP-HTTP-02", "WHIP-CORS-08"),
		"etag-none-trickle": trickleOnly().alsoFails("there are no tags", "WHIP-ETAG-01", "WHIP-PATCH", "WHIP-RST", "WHIP-CORS-08"),
		"etag-star": etagFault(func(*exchange, string) string { return "*" }).
			alsoFails("it never changes", "WHIP-ETAG-03", "WHIP-RST-04"),
		"etag-unquoted": etagFault(func(_ *exchange, etag string) string { return strings.Trim(etag, `"`) }).
			alsoFails("the ETag of a restart has the same fault", "WHIP-RST-04"),
		"etag-weak": etagFault(func(_ *exchange, etag string) string { return "W/" + etag }).
			alsoFails("the ETag of a restart has the same fault", "WHIP-RST-04"),
		"etag-kept": behaviour{after: func(x *exchange) {
			if x.protocol == "WHIP" && x.restarted() && x.session != nil {
				x.setETag(x.session.snapshot().first)
			}
		}}.alsoFails("it checks the same header", "WHIP-RST-04"),
		"etag-of-offer": etagFault(func(x *exchange, _ string) string {
			sum := sha256.Sum256(x.body)
			return `"` + hex.EncodeToString(sum[:8]) + `"`
		}),
		"etag-ufrag": etagFault(func(x *exchange, etag string) string {
			if x.session == nil {
				return etag
			}
			return `"` + x.session.snapshot().ufrag + `"`
		}),
	}
}

// trickleOnly simulates a server that supports trickle without ETags and does not
// support restarts.
func trickleOnly() behaviour {
	return behaviour{before: func(x *exchange) {
		if x.isPatch() {
			x.fixIfMatch()
		}
	}, after: func(x *exchange) {
		switch {
		case x.created():
			x.reply.Del("ETag")
		case x.isPatch() && x.restarted():
			x.fail(http.StatusUnprocessableEntity, "restart-unsupported")
		}
	}}
}
