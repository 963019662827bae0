package web

import (
	"bytes"
	"regexp"
)

// forTrailingSlash adapts a page to an address that ends in a slash. Its assets
// are one level further up, and slash.js corrects the address for everything else.
func forTrailingSlash(page []byte) []byte {
	script := regexp.MustCompile(`<script type="module" src="([./]*)assets/`)
	page = script.ReplaceAll(page, []byte(`<script type="module" src="${1}assets/shared/slash.js"></script>`+"\n$0"))
	return bytes.ReplaceAll(page, []byte("assets/"), []byte("../assets/"))
}
