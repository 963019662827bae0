package mutant

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// urlKind is the kind of resource that a URL names.
type urlKind uint8

const (
	otherURL    urlKind = iota
	endpoint            // a WHIP or WHEP endpoint
	resource            // a session
	subresource         // the events or layers of a session
)

const (
	typeSDP      = "application/sdp"
	typeFragment = "application/trickle-ice-sdpfrag"
	typeProblem  = "application/problem+json"

	maxBody     = 4 << 20         // limit for a buffered request body
	bodyTimeout = 5 * time.Second // timeout for reading a buffered request body
	maxRecorded = 64 << 10        // bytes recorded of a request body that is streamed
)

// exchange is a request and its response as they pass through the proxy.
type exchange struct {
	proxy   *Proxy
	writer  http.ResponseWriter
	request *http.Request // the client's unmodified request

	protocol string // of the endpoint or the session; empty for other URLs
	urlKind  urlKind
	session  *session // nil for endpoints and unknown sessions

	// The request to the backend, which a fault may change before it is sent.
	method string
	url    *url.URL
	header http.Header
	body   []byte // the whole body if read is set, otherwise its recorded start
	read   bool

	changed bool               // the fault changed the offer
	restore func(*description) // restores in the answer the sections that the fault removed from the offer

	// The response, which a fault may change before it is sent.
	status int
	reply  http.Header
	text   []byte
	// line, if not nil, rewrites each line of an event stream.
	line func(string) string
	// quit closes the connection without a response.
	quit bool
}

// isWHIP reports whether this is a WHIP request with the given method and URL kind.
func (x *exchange) isWHIP(p urlKind, method string) bool {
	return x.urlKind == p && x.request.Method == method && x.protocol == "WHIP"
}

// isWHEP reports whether this is a WHEP request with the given method and URL kind.
func (x *exchange) isWHEP(p urlKind, method string) bool {
	return x.urlKind == p && x.request.Method == method && x.protocol == "WHEP"
}

// readBody buffers the request body and returns the part that arrived within
// bodyTimeout.
func (x *exchange) readBody() string {
	if !x.read {
		x.read = true
		// Test writers may not support deadlines.
		_ = http.NewResponseController(x.writer).SetReadDeadline(time.Now().Add(bodyTimeout))
		x.body, _ = io.ReadAll(io.LimitReader(x.request.Body, maxBody)) // the backend validates a truncated body
		_ = http.NewResponseController(x.writer).SetReadDeadline(time.Time{})
	}
	return string(x.body)
}

// setBody replaces the request body.
func (x *exchange) setBody(text string) { x.read, x.body = true, []byte(text) }

// editOffer applies f to the SDP of a POST to an endpoint. If f returns false, the body
// is forwarded byte for byte, even if it is malformed.
func (x *exchange) editOffer(f func(*description) bool) {
	if x.urlKind != endpoint || x.request.Method != http.MethodPost {
		return
	}
	text := x.readBody()
	if d := parse(text); f(d) {
		x.setBody(d.String())
	}
}

// editAnswer applies f to the SDP of a 201.
func (x *exchange) editAnswer(f func(*description)) {
	if x.status != http.StatusCreated || x.urlKind != endpoint {
		return
	}
	d := parse(string(x.text))
	f(d)
	x.text = []byte(d.String())
}

// editRestart applies f to the fragment in the response to an ICE restart.
func (x *exchange) editRestart(f func(*description)) {
	if !x.restarted() {
		return
	}
	d := parse(string(x.text))
	f(d)
	x.text = []byte(d.String())
}

// restarted reports whether the response is a successful ICE restart.
func (x *exchange) restarted() bool {
	return x.urlKind == resource && x.request.Method == http.MethodPatch && x.status == http.StatusOK
}

// trickled reports whether the response is a successful trickle.
func (x *exchange) trickled() bool {
	return x.urlKind == resource && x.request.Method == http.MethodPatch && x.status == http.StatusNoContent && x.mediaType() != typeSDP
}

// preflight reports whether the request is a CORS preflight.
func (x *exchange) preflight() bool {
	h := x.request.Header
	return x.request.Method == http.MethodOptions && h.Get("Origin") != "" && h.Get("Access-Control-Request-Method") != ""
}

// problemIs reports whether the response is a problem of the named type.
func (x *exchange) problemIs(name string) bool {
	return x.status >= 400 && strings.HasSuffix(x.problem()["type"], "/"+name)
}

// problem returns the members of the problem document as strings.
func (x *exchange) problem() map[string]string {
	var all map[string]any
	texts := map[string]string{}
	if json.Unmarshal(x.text, &all) == nil { // empty if the body is not JSON
		for k, v := range all {
			texts[k] = fmt.Sprint(v)
		}
	}
	return texts
}

// fail turns the response into a problem document like the backend's, keeping the CORS
// headers.
func (x *exchange) fail(status int, name string) {
	x.status = status
	for _, h := range []string{"Location", "ETag", "Link", "Retry-After", "Allow"} {
		x.reply.Del(h)
	}
	x.reply.Set("Content-Type", typeProblem)
	x.text = fmt.Appendf(nil, `{"type":"/problems/%s","title":"%s","status":%d,"detail":"This is a fault."}`, name, http.StatusText(status), status)
}

// succeed turns the response into a success without content.
func (x *exchange) succeed(status int) {
	x.status, x.text = status, nil
	x.reply.Del("Content-Type")
}

// retryWith repeats the request with another body and uses that response.
func (x *exchange) retryWith(body string) {
	x.setBody(body)
	x.header.Set("Content-Type", typeSDP)
	x.roundTrip()
	if !x.quit {
		x.proxy.record(x)
	}
}

// setETag sends the client a different ETag. The proxy translates it back in later
// requests.
func (x *exchange) setETag(etag string) {
	x.reply.Set("ETag", etag)
	if x.session != nil {
		x.session.update(func(f *sessionState) { f.shown = etag })
	}
}

// roundTrip sends the request to the backend and reads the response.
func (x *exchange) roundTrip() {
	resp, err := x.proxy.forward(x)
	if err != nil {
		x.quit = true
		return
	}
	defer resp.Body.Close()
	x.status, x.reply = resp.StatusCode, resp.Header.Clone()
	x.text, err = io.ReadAll(resp.Body)
	if err != nil {
		x.quit = true
	}
}

// recordingReader records the first maxRecorded bytes that are read through it.
type recordingReader struct {
	io.ReadCloser
	to *[]byte
}

func (k recordingReader) Read(b []byte) (int, error) {
	n, err := k.ReadCloser.Read(b)
	if free := maxRecorded - len(*k.to); free > 0 {
		*k.to = append(*k.to, b[:min(n, free)]...)
	}
	return n, err
}

// outgoing returns the body of the request to the backend and its length.
func (x *exchange) outgoing() (io.ReadCloser, int64) {
	switch {
	case x.read && len(x.body) == 0, !x.read && x.request.ContentLength == 0:
		return http.NoBody, 0
	case x.read:
		return io.NopCloser(bytes.NewReader(x.body)), int64(len(x.body))
	}
	return recordingReader{x.request.Body, &x.body}, x.request.ContentLength
}
