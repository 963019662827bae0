package cluster

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/sluicemedia/sluice/cluster/link"
)

// registryPath is the path prefix of all requests between registries.
const registryPath = "/registry/"

// handler returns the handler for requests from other nodes. It serves the registry's
// endpoints and passes all other paths to rest.
func (n *Node) handler(rest http.Handler) http.Handler {
	if rest == nil {
		rest = http.NotFoundHandler()
	}
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	serve := func(endpoint string, handle func(r *http.Request, body []byte) (any, error)) {
		mux.HandleFunc("POST "+registryPath+endpoint, func(w http.ResponseWriter, r *http.Request) {
			if !n.addPending() {
				http.Error(w, "the registry is closed", http.StatusServiceUnavailable)
				return
			}
			defer n.pending.Done()
			if n.netFault != nil && n.netFault() != nil {
				http.Error(w, "unreachable", http.StatusGatewayTimeout)
				return
			}
			body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 2*maxCommand))
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			out, err := handle(r, body)
			n.reply(w, out, err)
		})
	}
	serve("write", n.serveWrite)
	serve("beat", n.liveness.serveHeartbeat)
	serve("index", n.serveIndex)
	serve("history", n.serveHistory)
	mux.HandleFunc("GET "+feedPath, n.serveFeed)
	return mux
}

func (n *Node) reply(w http.ResponseWriter, out any, err error) {
	var text []byte
	if err == nil {
		text, err = json.Marshal(out)
	}
	switch {
	case errors.Is(err, errNotLeader):
		http.Error(w, err.Error(), http.StatusMisdirectedRequest)
	case errors.Is(err, errTaken): // a node retries an HTTP error, but not a refused command
		http.Error(w, err.Error(), http.StatusConflict)
	case errors.Is(err, errNoSpace):
		http.Error(w, err.Error(), http.StatusInsufficientStorage)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		if _, err := w.Write(text); err != nil {
			n.log.Debug("failed to write a response to another node", "err", err)
		}
	}
}

// serveWrite commits a command that another node forwarded.
func (n *Node) serveWrite(r *http.Request, body []byte) (any, error) {
	if !n.view.isLeader() {
		return nil, errNotLeader
	}
	if n.isJoinTaken(body) {
		return nil, errTaken
	}
	d, err := n.apply(withCharge(r.Context(), parseCharge(r.URL.Query())), body)
	return d, err
}

// serveIndex returns the index that the caller must apply to see every write committed
// before its request.
func (n *Node) serveIndex(r *http.Request, _ []byte) (any, error) { return n.readIndex(r.Context()) }

// isFromNode reports whether r comes from the named node, or from an unnamed one.
func isFromNode(r *http.Request, node string) bool {
	from := link.From(r)
	return from == "" || from == node
}
