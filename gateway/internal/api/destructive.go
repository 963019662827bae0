package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// isDestructive reports whether a route deletes or ends something. A client's own session is
// exempt: WHIP and WHEP clients do not repeat a DELETE, so a refusal would leave it running.
func (r *Route) isDestructive() bool {
	return r.Destructive || r.Method == http.MethodDelete && !strings.HasPrefix(r.Path, "/s/")
}

// checkDestructive refuses a body on a destructive route. The handler
// would not see it, and so delete more than the client meant.
func checkDestructive(w http.ResponseWriter, r *Request, route *Route) error {
	if !route.isDestructive() {
		return nil
	}
	body, err := r.ReadBody(w)
	if err != nil {
		return err
	}
	if !isEmptyBody(body) {
		return problem.Newf("json-malformed", "This request takes no body, so nothing was changed. If it has parameters, put them in the query.")
	}
	return nil
}

// checkTrailingSlash refuses a path whose last part may be an empty variable, so that it would name more than
// was meant. Only the node that the client has reached still sees the slash.
func checkTrailingSlash(r *Request, route *Route) error {
	if route.isDestructive() && hadTrailingSlash(r.Request) {
		return problem.Newf("query-malformed", "The path ends with a slash, as if a name were missing, so nothing was changed. If the path is complete, remove the slash.")
	}
	return nil
}

// isEmptyBody reports whether a body is one that HTTP libraries send in place of none.
func isEmptyBody(body []byte) bool {
	content, err := text.Normalize(body)
	return err == nil && slices.Contains([]string{"", "{}", "null", `""`}, strings.Join(strings.Fields(content), ""))
}
