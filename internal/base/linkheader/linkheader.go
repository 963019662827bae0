// Package linkheader parses Link headers (RFC 8288) in the forms that WHIP and WHEP
// servers use.
package linkheader

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Link is one link of a header.
type Link struct {
	Target string
	// Params has the first value of each parameter, unquoted, by lower-case name.
	Params map[string]string
}

var (
	linkPattern   = regexp.MustCompile(`<([^<>]*)>((?:\s*;\s*[\w-]+\s*(?:=\s*(?:"(?:[^"\\]|\\.)*"|[^\s;,"]*))?)*)`)
	paramPattern  = regexp.MustCompile(`;\s*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s;,"]*))`)
	escapePattern = regexp.MustCompile(`\\(.)`)
)

// Find returns the links in h that have one of the relation types, in order. It skips
// text that is not a link.
func Find(h http.Header, relations ...string) (links []Link) {
	wanted := func(relation string) bool {
		return slices.ContainsFunc(relations, func(r string) bool { return strings.EqualFold(r, relation) })
	}
	for _, line := range h.Values("Link") {
		for _, match := range linkPattern.FindAllStringSubmatch(line, -1) {
			link := Link{Target: match[1], Params: map[string]string{}}
			for _, param := range slices.Backward(paramPattern.FindAllStringSubmatch(match[2], -1)) {
				link.Params[strings.ToLower(param[1])] = escapePattern.ReplaceAllString(param[2], "$1") + param[3]
			}
			if slices.ContainsFunc(strings.Fields(link.Params["rel"]), wanted) {
				links = append(links, link)
			}
		}
	}
	return links
}
