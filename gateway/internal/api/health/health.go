// Package health serves the probes of load balancers and orchestrators, and the admin
// listener.
package health

import (
	"io"
	"net/http"
	"net/http/pprof"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
)

// probe responds with 200 and its name while check is true, and otherwise with 503.
type probe struct {
	name  string
	check func(*http.Request) bool
}

func live() probe { return probe{"ok", func(*http.Request) bool { return true }} }

// started succeeds once the registry has caught up.
func started(n *node.Node) probe {
	return probe{"started", func(*http.Request) bool { return n.Started() }}
}

// ready succeeds while the node accepts new sessions. With the parameter quorum, it must also reach a majority.
func ready(n *node.Node) probe {
	return probe{"ready", func(r *http.Request) bool {
		lacksQuorum := r.URL.Query().Has("quorum") && n.IsCutOff()
		return n.Accepting() && n.CheckRegistry() == nil && !lacksQuorum
	}}
}

func (p probe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, text := http.StatusOK, p.name
	if !p.check(r) {
		status, text = http.StatusServiceUnavailable, "not "+p.name
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", httpx.NoStore)
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // fails only if the client has disconnected
}

func (p probe) handle(w http.ResponseWriter, r *api.Request) error {
	p.ServeHTTP(w, r.Request)
	return nil
}

// Routes returns the probes of the public listener.
func Routes(n *node.Node) []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/healthz", Auth: api.Public, Handler: live().handle},
		{Method: "GET", Path: "/startupz", Auth: api.Public, Handler: started(n).handle},
		{Method: "GET", Path: "/readyz", Auth: api.Public, Handler: ready(n).handle},
	}
}

// AdminHandler returns the handler of the admin listener: probes, metrics and pprof,
// without authentication.
func AdminHandler(n *node.Node, metrics http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /healthz", live())
	mux.Handle("GET /startupz", started(n))
	mux.Handle("GET /readyz", ready(n))
	mux.Handle("GET /metrics", metrics)
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)

	outer := http.NewServeMux()
	outer.Handle("/", httpx.TrimTrailingSlash(mux))
	outer.Handle("/debug/pprof/{$}", mux) // its relative links need the slash
	return outer
}
