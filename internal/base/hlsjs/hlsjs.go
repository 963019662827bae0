// Package hlsjs pins the version of hls.js, and fetches it for a build that does not embed it.
package hlsjs

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// The pinned version. A test compares these with web/package-lock.json and the package.
const (
	Version = "1.7.5"
	// Integrity holds the hashes of the package's dist/hls.min.js and dist/hls.min.mjs
	// (W3C Subresource Integrity). The player can use either file.
	Integrity = "sha384-OYXwUsBNRex9vwWB4Qxhv5BJQXmysScivKT6Q/AC3xiCOcczxtUcVMrTZ4DbM7M2 " +
		"sha384-tuqhF4p6KtjYhXwO6skI9bZQG3sRuWXdjADaxC4FC7vfSP6FHkepu8K+5lpKMGHA"

	// CDNHost serves DefaultURL, the default of --hlsjs-url.
	CDNHost    = "cdn.jsdelivr.net"
	DefaultURL = "https://" + CDNHost + "/npm/hls.js@" + Version + "/dist/hls.min.js"
)

// IsOff reports whether a value of --hlsjs-url turns fetching off.
func IsOff(setting string) bool { return setting == "" || setting == "off" }

// CheckURL validates a value of --hlsjs-url.
func CheckURL(setting string) error {
	if IsOff(setting) {
		return nil
	}
	if u, err := url.Parse(setting); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return fmt.Errorf("want off, or an http or https URL such as %s", DefaultURL)
	}
	return nil
}

// hasIntegrity reports whether integrity lists the hash of file.
func hasIntegrity(file []byte, integrity string) bool {
	sum := sha512.Sum384(file)
	return slices.Contains(strings.Fields(integrity), "sha384-"+base64.StdEncoding.EncodeToString(sum[:]))
}
