package bridge

import (
	"cmp"
	"net/url"
)

// WithPublicationParam returns the publication that a URL names, in its path or, as the pages do, in its
// query. If they differ, it returns both with a slash between them, which no publication is named.
func WithPublicationParam(inPath, query string) string {
	parameters, _ := url.ParseQuery(query) // a key in another parameter need not be escaped
	inQuery := parameters.Get("publication")
	if inPath != "" && inQuery != "" && inQuery != inPath {
		return inPath + "/" + inQuery
	}
	return cmp.Or(inPath, inQuery)
}
