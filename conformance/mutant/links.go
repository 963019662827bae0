package mutant

import (
	"net/http"
	"strings"
)

// iceServerLink returns a well-formed Link value for an ICE server.
func iceServerLink(uri, credential string) string {
	return "<" + uri + `>; rel="ice-server"; username="someone"; credential="` + credential + `"; credential-type="password"`
}

// iceLinkFault returns a fault that replaces the ICE server links in a publisher's 201.
func iceLinkFault(values ...string) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.created() {
			x.unlink(`rel="ice-server"`)
			for _, v := range values {
				x.reply.Add("Link", v)
			}
		}
	}}.alsoFails("the listed TURN server does not exist", "WHIP-TURN")
}

// unlink removes the Link values that contain text.
func (x *exchange) unlink(text string) {
	all := x.reply.Values("Link")
	x.reply.Del("Link")
	for _, v := range all {
		if !strings.Contains(v, text) {
			x.reply.Add("Link", v)
		}
	}
}

func linkFaults() map[string]behaviour {
	const udp, tcp = "turn:127.0.0.1:3478?transport=udp", "turn:127.0.0.1:3478?transport=tcp"
	return map[string]behaviour{
		"link-escaped-quotes":     iceLinkFault(iceServerLink(udp, `one\"two`)),
		"link-without-credential": iceLinkFault("<" + udp + `>; rel="ice-server"`),
		"whip-extension-twice": behaviour{after: func(x *exchange) {
			for range 2 {
				if x.created() {
					x.reply.Add("Link", "<"+x.reply.Get("Location")+`/x>; rel="urn:ietf:params:whip:ext:example"`)
				}
			}
		}}.alsoFails("it is not registered either", "WHIP-EXT-03"),
		"whip-extension-needed": behaviour{after: func(x *exchange) {
			if x.isPatch() && x.trickled() {
				x.fail(http.StatusForbidden, "extension-needed")
			}
		}}.alsoFails("they trickle to see whether a session is intact",
			"WHIP-CORS-08", "WHIP-ETAG-03", "WHIP-HTTP-02", "WHIP-PATCH", "WHIP-TRK"),
		"link-joined":  iceLinkFault(iceServerLink(udp, "secret") + ", " + iceServerLink(tcp, "secret")),
		"link-slashes": iceLinkFault(iceServerLink("turn://127.0.0.1:3478", "secret")).alsoFails("it checks the same URI, and the server does not exist", "WHIP-LINK-02", "WHIP-TURN"),
		"link-on-preflight": {after: func(x *exchange) {
			if x.preflight() && x.urlKind == endpoint && x.protocol == "WHIP" {
				x.reply.Add("Link", iceServerLink(udp, "secret"))
			}
		}},
		"redirect-301": {after: func(x *exchange) {
			if path := x.request.URL.Path; x.protocol == "WHIP" && x.urlKind == endpoint && strings.HasSuffix(path, "/") {
				x.fail(http.StatusMovedPermanently, "moved")
				x.reply.Set("Location", x.proxy.URL+strings.TrimRight(path, "/"))
			}
		}},
		"whep-urn-on-whip": {after: func(x *exchange) {
			if x.created() {
				x.reply.Add("Link", "<"+x.reply.Get("Location")+`/layer>; rel="urn:ietf:params:whep:ext:core:layer"`)
			}
		}},
	}
}
