package mutant

import (
	"fmt"
	"net/http"
	"strings"
)

// isGet reports whether this is a WHIP GET or HEAD request for the URL kind.
func (x *exchange) isGet(p urlKind) bool {
	return x.isWHIP(p, http.MethodGet) || x.isWHIP(p, http.MethodHead)
}

// refuse turns the response into a 405 with the given Allow header.
func (x *exchange) refuse(allow string) {
	x.fail(http.StatusMethodNotAllowed, "method-not-allowed")
	x.reply.Set("Allow", allow)
	x.dropHeadLength()
}

// dropHeadLength removes the stale Content-Length from a changed response to HEAD.
func (x *exchange) dropHeadLength() {
	if x.request.Method == http.MethodHead {
		x.reply.Del("Content-Length")
	}
}

func methodFaults() map[string]behaviour {
	return map[string]behaviour{
		"get-endpoint-405": {after: func(x *exchange) {
			if x.isGet(endpoint) {
				x.refuse("POST, OPTIONS")
			}
		}},
		"get-endpoint-body": {after: func(x *exchange) {
			if x.isGet(endpoint) {
				x.status, x.text = http.StatusOK, []byte("This is WHIP.\n")
				x.reply.Set("Content-Type", "text/plain")
				x.dropHeadLength()
			}
		}},
		"get-session-404": {after: func(x *exchange) {
			if x.isGet(resource) {
				x.fail(http.StatusNotFound, "session-not-found")
				x.dropHeadLength()
			}
		}},
		"head-endpoint-405": {after: func(x *exchange) {
			if x.isWHIP(endpoint, http.MethodHead) {
				x.refuse("GET, POST, OPTIONS")
			}
		}},
		"405-without-allow": behaviour{after: func(x *exchange) {
			if x.status == http.StatusMethodNotAllowed {
				x.reply.Del("Allow")
			}
		}}.alsoFails("the fault affects both protocols", "WHEP-HTTP-09"),
		"put-session-404": {after: func(x *exchange) {
			if x.urlKind == resource && x.protocol == "WHIP" && x.status == http.StatusMethodNotAllowed {
				x.fail(http.StatusNotFound, "not-found")
			}
		}},
		"head-error-body": {after: func(x *exchange) {
			if x.request.Method == http.MethodHead && x.status >= 400 && x.protocol != "WHEP" {
				x.sendHeadBody()
			}
		}},
		"201-cacheable": {after: func(x *exchange) {
			if x.status == http.StatusCreated {
				x.reply.Set("Cache-Control", "max-age=60")
			}
		}},
	}
}

// mediaType returns the request's media type in lower case, without parameters.
func (x *exchange) mediaType() string {
	t, _, _ := strings.Cut(x.request.Header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(t))
}

// sendHeadBody responds to HEAD with a body. It hijacks the connection, because
// net/http would omit the body.
func (x *exchange) sendHeadBody() {
	conn, out, err := http.NewResponseController(x.writer).Hijack()
	if err != nil {
		return // not possible over HTTP/2
	}
	x.quit = true
	x.reply.Set("Content-Length", "5")
	x.reply.Set("Connection", "close")
	_, _ = fmt.Fprintf(out, "HTTP/1.1 %d %s\r\n", x.status, http.StatusText(x.status))
	_ = x.reply.Write(out) // as below
	_, _ = out.WriteString("\r\nhello")
	_ = out.Flush() // the client may be gone
	_ = conn.Close()
}
