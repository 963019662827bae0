package api

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// publicationParam is how the URL of a page names a publication.
const publicationParam = "publication"

// isControlWrite reports whether a route is a POST, PUT, PATCH or DELETE under /v1.
func (r *Route) isControlWrite() bool {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return !isRead && strings.HasPrefix(r.Path, "/v1/")
}

// checkQuery refuses a query that a write would ignore in part, because the client may rely on that
// part to limit the change. WHIP and WHEP clients add parameters of their own, so an offer is
// refused only for a second publication.
func checkQuery(r *Request, route *Route) error {
	if route.Opens != "" {
		return checkPublicationParam(r, route)
	}
	if !route.isControlWrite() {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return problem.Newf("query-malformed", "The query is malformed, so nothing was changed. Separate parameters with &, and escape semicolons and percent signs.")
	}
	for name, values := range query {
		switch {
		case !slices.Contains(route.Query, name):
			return problem.Newf("query-malformed", "This request has no query parameter %.40q, so nothing was changed. Remove it. /openapi.yaml lists the parameters and the fields of the body.", name)
		case len(values) > 1:
			return problem.Newf("query-malformed", "The query has %s more than once, so nothing was changed. Remove all but one.", name)
		}
	}
	return nil
}

func checkPublicationParam(r *Request, route *Route) error {
	for _, name := range r.URL.Query()[publicationParam] {
		if name == "" || name == r.Param("publication") {
			continue
		}
		err := problem.Newf("query-malformed", "The URL names two publications. Remove the query parameter publication, and put the name in the path.")
		if route.Opens == session.RoleViewer {
			return ViewerError{Err: err}
		}
		return err
	}
	return nil
}

// withPublicationParam serves /whip/room?publication=name as /whip/room/name, and likewise for WHEP.
func withPublicationParam(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isEndpoint(r.URL.Path) && strings.Count(r.URL.Path, "/") == 2 {
			if name := r.URL.Query().Get(publicationParam); name != "" {
				r = httpx.WithPath(r, r.URL.Path+"/"+name)
			}
		}
		next.ServeHTTP(w, r)
	})
}

// BoolParam parses an optional boolean query parameter.
func (r *Request) BoolParam(name string) (bool, error) {
	switch r.URL.Query().Get(name) {
	case "1", "true":
		return true, nil
	case "", "0", "false":
		return false, nil
	}
	return false, problem.Newf("query-malformed", "%s must be 1, true, 0 or false.", name)
}
