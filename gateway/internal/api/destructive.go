package api

import (
	"encoding/json"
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

// checkDestructive refuses a narrowing body on a destructive route. The handler
// would not see it, and so delete more than the client meant.
func checkDestructive(w http.ResponseWriter, r *Request, route *Route) error {
	if !route.isDestructive() {
		return nil
	}
	body, err := r.ReadBody(w)
	if err != nil {
		return err
	}
	if mayNarrow(route, body) {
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

func rangeNames() []string { return []string{"from", "to", "before", "after"} }

// mayNarrow reports whether a body may be meant to limit a deletion. On the routes of stored video, any
// may. Elsewhere, clients send the resource or a reason as a JSON object, which is harmless without a time.
func mayNarrow(route *Route, body []byte) bool {
	if isEmptyBody(body) {
		return false
	}
	var fields map[string]json.RawMessage
	return route.DeletesVideo || json.Unmarshal(body, &fields) != nil || slices.ContainsFunc(rangeNames(), func(name string) bool { return fields[name] != nil })
}

// isEmptyBody reports whether a body is one that HTTP libraries send in place of none.
func isEmptyBody(body []byte) bool {
	content, err := text.Normalize(body)
	return err == nil && slices.Contains([]string{"", "{}", "null", `""`}, strings.Join(strings.Fields(content), ""))
}
