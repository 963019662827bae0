package mutant

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
)

// unauthorizedFault returns a fault that edits 401 responses to publishers.
func unauthorizedFault(f func(*exchange)) behaviour {
	return behaviour{needs: NeedsTokens, after: func(x *exchange) {
		if x.status == http.StatusUnauthorized && x.protocol == "WHIP" {
			f(x)
		}
	}}
}

// acceptAnyJWT returns a fault that replaces every JWT with the first one that the
// backend accepted.
func acceptAnyJWT() behaviour {
	var valid atomic.Pointer[string]
	return behaviour{
		needs: NeedsTokens,
		before: func(x *exchange) {
			sent, good := x.request.Header.Get("Authorization"), valid.Load()
			if good != nil && strings.Count(sent, ".") >= 2 {
				x.header.Set("Authorization", *good)
			}
		},
		after: func(x *exchange) {
			if sent := x.request.Header.Get("Authorization"); x.created() && strings.Count(sent, ".") == 2 {
				valid.CompareAndSwap(nil, &sent)
			}
		},
	}
}

// problemFault returns a fault that edits WHIP error responses.
func problemFault(f func(*exchange)) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.protocol != "WHEP" && x.status >= 400 && x.request.Method != http.MethodHead {
			f(x)
		}
	}}
}

var (
	problemStatus = regexp.MustCompile(`"status":\d+`)
	problemType   = regexp.MustCompile(`"type":"[^"]*"`)
)

func problemFaults() map[string]behaviour {
	return map[string]behaviour{
		"auth-400":   unauthorizedFault(func(x *exchange) { x.fail(http.StatusBadRequest, "unauthorized") }).alsoFails("a forged token is denied likewise", "WHIP-AUTH-09"),
		"auth-403":   unauthorizedFault(func(x *exchange) { x.fail(http.StatusForbidden, "unauthorized") }),
		"auth-basic": unauthorizedFault(func(x *exchange) { x.reply.Set("WWW-Authenticate", `Basic realm="whip"`) }),
		"auth-scheme-case": {needs: NeedsTokens, before: func(x *exchange) {
			if a := x.request.Header.Get("Authorization"); x.protocol == "WHIP" && !strings.HasPrefix(a, "Bearer ") {
				x.header.Del("Authorization")
			}
		}},
		"token-error-lost": unauthorizedFault(func(x *exchange) { x.reply.Set("WWW-Authenticate", "Bearer") }),
		"jwt-forged":       acceptAnyJWT(),
		"token-refused": behaviour{needs: NeedsTokens, before: func(x *exchange) {
			if x.isWHIP(endpoint, http.MethodPost) {
				x.header.Del("Authorization")
			}
		}}.alsoFails("no client can publish", append(publishingChecks(), "WHIP")...),
		"alternatives-refused": {after: func(x *exchange) {
			if x.created() && strings.Contains(parse(string(x.body)).first("a=simulcast:send "), ",") {
				x.fail(http.StatusUnprocessableEntity, "sdp-malformed")
			}
		}},
		"layer-extension-lost": answerFault(func(d *description) {
			d.edit(func(line string) string {
				if strings.HasPrefix(line, "a=extmap:") && strings.HasSuffix(line, ":rtp-stream-id") {
					return ""
				}
				return line
			})
		}).alsoFails("no simulcast publisher goes live", "WHEP-LAY-03", "WHEP-LAY-04", "WHEP-LAY-05", "WHEP-SSE-16"),
		"wrong-token-deletes": {needs: NeedsTokens, before: func(x *exchange) {
			if x.isDelete() {
				x.header.Del("Authorization") // the URL alone is enough for the backend
			}
		}},
		"text-errors": problemFault(func(x *exchange) {
			x.text = []byte(x.problem()["title"] + "\n")
			x.reply.Set("Content-Type", "text/plain; charset=utf-8")
		}),
		"problem-status": problemFault(func(x *exchange) {
			x.text = problemStatus.ReplaceAll(x.text, fmt.Appendf(nil, `"status":%d`, http.StatusTeapot))
		}),
		"one-problem": problemFault(func(x *exchange) {
			x.text = problemType.ReplaceAll(x.text, []byte(`"type":"/problems/error"`))
		}).alsoFails("that type has no documentation page", "WHIP-PROB-02"),
		"rid-renamed": answerFault(func(d *description) {
			rid, _, _ := strings.Cut(d.first("a=rid:"), " ")
			renameLayer(d, rid, "renamed")
		}).alsoFails("it checks the same line", "WHIP-SIM-03"),
		"layers-dropped": answerFault(func(d *description) {
			rid, _, _ := strings.Cut(d.first("a=rid:"), " ")
			renameLayer(d, rid, "")
		}),
		"busy-400": {needs: NeedsReject, after: func(x *exchange) {
			if x.isWHIP(endpoint, http.MethodPost) && x.status == http.StatusConflict {
				x.fail(http.StatusBadRequest, "publication-busy")
			}
		}},
	}
}

// renameLayer renames a layer of a simulcast answer, or drops it if name is empty.
func renameLayer(d *description, rid, name string) {
	if rid == "" {
		return
	}
	d.edit(func(line string) string {
		if rest, ok := strings.CutPrefix(line, "a=rid:"+rid+" "); ok {
			if name == "" {
				return ""
			}
			return "a=rid:" + name + " " + rest
		}
		v, ok := strings.CutPrefix(line, "a=simulcast:recv ")
		if !ok {
			return line
		}
		var list []string
		for layer := range strings.SplitSeq(v, ";") {
			switch {
			case layer != rid:
				list = append(list, layer)
			case name != "":
				list = append(list, name)
			}
		}
		return "a=simulcast:recv " + strings.Join(list, ";")
	})
}
