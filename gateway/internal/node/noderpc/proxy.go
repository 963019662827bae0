package noderpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/eventstream"
	"github.com/sluicemedia/sluice/internal/base/reach"
)

// A proxied request keeps its path, below publicPath, and its credentials, which the
// other node verifies again. These headers have a meaning only on the cluster port.
const (
	publicPath = "/public"

	headerHops    = "Sluice-Hops"    // the number of nodes that have proxied the request
	headerClient  = "Sluice-Client"  // the client's address and port
	headerRequest = "Sluice-Request" // the request ID, for the logs of all nodes
	headerNear    = "Sluice-Near"    // with headerOrigin, the reach.Route
	headerOrigin  = "Sluice-Origin"
	headerBase    = "Sluice-Base" // in a response: the base of the URLs in it

	// maxHops allows for a node that proxies to a room's former owner, which proxies
	// to the current one.
	maxHops = 2

	// responseWindow is how many bytes of a response the transport buffers; see link.Port.Transport.
	responseWindow = 1 << 20
)

var errAborted = errors.New("noderpc: the proxied response was cut off")

// Hop describes how a request reached this node. It is zero for a request that came
// directly from a client.
type Hop struct {
	Count     int    // the number of nodes that proxied or redirected it
	RequestID string // the ID that the previous node gave it, if it was proxied
}

type hopKey struct{}

// HopOf returns the Hop of a request.
func HopOf(r *http.Request) Hop {
	h, _ := r.Context().Value(hopKey{}).(Hop)
	return h
}

// WithHop returns a shallow copy of r for which HopOf returns h.
func WithHop(r *http.Request, h Hop) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), hopKey{}, h))
}

// CheckHops returns an error if r must not be sent to yet another node.
func CheckHops(r *http.Request) error {
	if HopOf(r).Count >= maxHops {
		return problem.New("too-many-hops")
	}
	return nil
}

// Proxy passes client requests to other nodes.
type Proxy struct {
	Transport http.RoundTripper // to the cluster port of the node that a URL names as its host
	BaseURL   string            // replaces the other node's base URL in Location and Link headers
	Log       *slog.Logger
}

// Forward lets another node serve a request, which may be a WebSocket upgrade. It
// returns ErrUnreachable only if nothing was written to w.
func (p *Proxy) Forward(w http.ResponseWriter, r *http.Request, node string) (err error) {
	if err := CheckHops(r); err != nil {
		return err
	}
	if r.ProtoMajor == 1 && events.IsWebSocket(r) {
		return p.tunnel(w, r, node)
	}
	// An HTTP/1 server closes the request body when the response begins. If the transport
	// were still reading it then, it would abort that response.
	if r, err = httpx.Prefetch(r); err != nil {
		return err
	}
	defer func() {
		// ReverseProxy panics with this value when it cannot copy the whole body.
		if v := recover(); v == http.ErrAbortHandler { //nolint:errorlint // a panic value, never wrapped
			err = errAborted
		} else if v != nil {
			panic(v) //nolint:forbidigo // passes on an unrelated panic
		}
	}()
	proxy := httputil.ReverseProxy{
		Transport:     p.Transport,
		FlushInterval: -1,
		ErrorLog:      slog.NewLogLogger(p.Log.Handler(), slog.LevelDebug),
		Rewrite: func(pr *httputil.ProxyRequest) {
			pr.Out.URL = &url.URL{Scheme: "http", Host: node, Path: publicPath + r.URL.Path, RawQuery: r.URL.RawQuery}
			if r.URL.RawPath != "" {
				pr.Out.URL.RawPath = publicPath + r.URL.RawPath
			}
			pr.Out.Host = r.Host
			setHopHeaders(pr.Out.Header, w, r)
		},
		ModifyResponse: func(resp *http.Response) error {
			if err = httpx.ChargeBody(w, bufferedBytes(r, resp)); err != nil {
				return err
			}
			p.rewriteHeaders(resp.Header, w.Header())
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, cause error) {
			err = cmp.Or(err, fmt.Errorf("%w: %w", ErrUnreachable, cause))
		},
	}
	proxy.ServeHTTP(&proxyWriter{w}, r)
	return err
}

// isEventStream reports whether a request is for the events of a room or a session.
func isEventStream(r *http.Request) bool {
	return events.IsWebSocket(r) || path.Base(r.URL.Path) == "events" || path.Base(path.Dir(r.URL.Path)) == "events"
}

// bufferedBytes returns how much of the response to r this node holds if the client does not read.
func bufferedBytes(r *http.Request, resp *http.Response) int {
	window := responseWindow
	if isEventStream(r) {
		window = eventstream.ProxyWindow
	}
	switch {
	case r.Method == http.MethodHead:
		return 0
	case resp.ContentLength >= 0:
		return int(min(resp.ContentLength, int64(window)))
	case r.Method == http.MethodGet && resp.StatusCode == http.StatusOK:
		return window
	}
	return 0 // an SDP answer or a problem
}

func setHopHeaders(out http.Header, w http.ResponseWriter, r *http.Request) {
	if isEventStream(r) {
		out.Add("Accept", eventstream.MediaType) // selects the small window, whatever the client has sent
	}
	out.Set(headerHops, strconv.Itoa(HopOf(r).Count+1))
	out.Set(headerClient, r.RemoteAddr)
	out.Set(headerRequest, w.Header().Get("X-Request-Id"))
	route := reach.Of(r)
	out.Del(headerNear)
	for _, a := range route.Near {
		out.Add(headerNear, a.String())
	}
	out.Set(headerOrigin, route.Origin)
}

// rewriteHeaders puts this node's base URL into the headers of another node's
// response, and removes the local headers that these would duplicate.
func (p *Proxy) rewriteHeaders(remote, local http.Header) {
	base := remote.Get(headerBase)
	remote.Del(headerBase)
	if base != "" && base != p.BaseURL {
		if rest, ok := strings.CutPrefix(remote.Get("Location"), base+"/"); ok {
			remote.Set("Location", p.BaseURL+"/"+rest)
		}
		for i, value := range remote["Link"] {
			if rest, ok := strings.CutPrefix(value, "<"+base+"/"); ok {
				remote["Link"][i] = "<" + p.BaseURL + "/" + rest
			}
		}
	}
	for name := range remote {
		local.Del(name)
	}
}

// proxyWriter exempts event streams and video downloads from the server's timeouts.
type proxyWriter struct{ http.ResponseWriter }

func (w *proxyWriter) WriteHeader(status int) {
	if kind := w.Header().Get("Content-Type"); strings.HasPrefix(kind, "text/event-stream") || strings.HasPrefix(kind, "video/") {
		w.ResponseWriter = httpx.Stream(w.ResponseWriter)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap supports http.ResponseController.
func (w *proxyWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// acceptProxied restores the requests that Forward sends and passes them to public.
func acceptProxied(public http.Handler, baseURL string) http.Handler {
	public = http.StripPrefix(publicPath, public)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hops, err := strconv.Atoi(r.Header.Get(headerHops))
		client, clientErr := netip.ParseAddrPort(r.Header.Get(headerClient))
		if link.From(r) == "" || err != nil || hops < 1 || clientErr != nil {
			http.Error(w, "not a proxied request", http.StatusBadRequest)
			return
		}
		r = WithHop(r, Hop{hops, r.Header.Get(headerRequest)})
		var near []netip.Addr
		for _, text := range r.Header.Values(headerNear) {
			if a, err := netip.ParseAddr(text); err == nil {
				near = append(near, a)
			}
		}
		r = reach.With(r, reach.Route{Near: near, Origin: reach.CleanOrigin(r.Header.Get(headerOrigin))})
		r.RemoteAddr = client.String()
		for _, name := range []string{headerHops, headerClient, headerRequest, headerNear, headerOrigin} {
			r.Header.Del(name)
		}
		w.Header().Set(headerBase, baseURL)
		public.ServeHTTP(w, r)
	})
}
