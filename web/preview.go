package web

import (
	"bytes"
	"html"
	"net/http"

	"github.com/sluicemedia/sluice/internal/base/linkpreview"
)

// previewed returns the page with the request's preview, if it has one.
func previewed(r *http.Request, page file) file {
	p := linkpreview.Of(r)
	if p == (linkpreview.Preview{}) {
		return page
	}
	content := withOpenGraph(withOpenGraph(page.plain(), "image", p.Image), "title", p.Title)
	f := newFile(".html", func() []byte { return content })
	f.gzipped = func() []byte { return nil } // too costly for each anonymous request
	return f
}

// withOpenGraph adds a property to a page's head, unless its value is empty.
func withOpenGraph(page []byte, property, value string) []byte {
	if value == "" {
		return page
	}
	tag := `<meta property="og:` + property + `" content="` + html.EscapeString(value) + `">`
	return bytes.Replace(page, []byte("</title>"), []byte("</title>\n"+tag), 1)
}
