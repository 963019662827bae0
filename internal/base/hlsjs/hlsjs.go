// Package hlsjs describes where the player page gets hls.js from. A source is [Embedded],
// [Off], or the URL of a copy of the pinned version.
package hlsjs

import (
	"errors"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
)

// The sources that are not URLs.
const (
	Embedded = "embedded"
	Off      = "off"
)

// The pinned version. A test compares these with web/package-lock.json and the package.
const (
	Version = "1.7.5"
	// Integrity holds the hashes of the package's dist/hls.min.js and dist/hls.min.mjs
	// (W3C Subresource Integrity). A browser accepts either file.
	Integrity = "sha384-OYXwUsBNRex9vwWB4Qxhv5BJQXmysScivKT6Q/AC3xiCOcczxtUcVMrTZ4DbM7M2 " +
		"sha384-tuqhF4p6KtjYhXwO6skI9bZQG3sRuWXdjADaxC4FC7vfSP6FHkepu8K+5lpKMGHA"

	// CDNHost serves DefaultURL, the default of --hlsjs-url.
	CDNHost    = "cdn.jsdelivr.net"
	DefaultURL = "https://" + CDNHost + "/npm/hls.js@" + Version + "/dist/hls.min.js"
)

const maxURL = 2048 // bytes

var (
	policyHost = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*(:\d{1,5})?$`)
	metaSource = regexp.MustCompile(`<meta name="hlsjs" content="([^"]+)"`)
)

// Source returns the source of a build, given the value of --hlsjs-url.
func Source(embedded bool, setting string) string {
	switch {
	case embedded:
		return Embedded
	case setting == "":
		return Off
	}
	return setting
}

// PolicySource returns the Content-Security-Policy source expression that allows only the
// file that --hlsjs-url names, or "" if the setting is empty or Off. It returns an error
// if there is no such expression (CSP Level 3 section 2.3.1).
func PolicySource(setting string) (string, error) {
	if setting == "" || setting == Off {
		return "", nil
	}
	u, err := url.Parse(setting)
	switch {
	case len(setting) > maxURL:
		return "", fmt.Errorf("the URL must have at most %d bytes", maxURL)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return "", fmt.Errorf("want off, or an http or https URL such as %s", DefaultURL)
	case u.User != nil || strings.Contains(setting, "#"):
		return "", errors.New("the URL must not contain a user or a fragment")
	case !policyHost.MatchString(u.Host):
		return "", errors.New("a Content-Security-Policy cannot allow this host: use an IPv4 address, or a name of letters, digits, hyphens and dots")
	case u.Path == "" || strings.HasSuffix(u.Path, "/"):
		return "", fmt.Errorf("the URL must name a file: dist/hls.min.js of hls.js %s", Version)
	case strings.Contains(u.Path+"/", "/../") || strings.Contains(u.Path+"/", "/./"):
		return "", errors.New(`the URL's path must not contain "." or ".."`)
	}
	// A policy ignores the query, and these characters would end the expression.
	return u.Scheme + "://" + u.Host + strings.NewReplacer(";", "%3B", ",", "%2C").Replace(u.EscapedPath()), nil
}

// Meta returns the element that tells a page its source.
func Meta(source string) string {
	return `<meta name="hlsjs" content="` + html.EscapeString(source) + `" data-integrity="` + Integrity + `">`
}

// SourceOfPage returns the source that a page names, or "" if it names none.
func SourceOfPage(page []byte) string {
	if match := metaSource.FindSubmatch(page); match != nil {
		return html.UnescapeString(string(match[1]))
	}
	return ""
}

// Describe explains a source to an operator.
func Describe(source string) string {
	switch source {
	case Embedded:
		return "this build contains hls.js"
	case Off:
		return "this build lacks hls.js and --hlsjs-url is off, so the player page has HLS only in browsers that play it natively"
	}
	return "this build lacks hls.js, so viewers of HLS load it from " + source + " (--hlsjs-url)"
}
