// Package acceptenc reads the Accept-Encoding header.
package acceptenc

import (
	"net/http"
	"strconv"
	"strings"
)

// Gzip reports whether a request's header names gzip with a weight above 0 (RFC 9110 section 12.5.3).
func Gzip(h http.Header) bool {
	for item := range strings.SplitSeq(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		coding, parameter, weighted := strings.Cut(item, ";")
		if strings.EqualFold(strings.TrimSpace(coding), "gzip") {
			_, text, _ := strings.Cut(parameter, "=")
			weight, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return !weighted || err == nil && weight > 0
		}
	}
	return false
}
