package web

import (
	"bytes"
	"context"
	"html"
	"net/http"
)

type previewKey struct{}

type preview struct{ title, image string }

// WithPreview returns a request for which a page declares a title and the URL of an image, which
// chat programs show beside its link. Either may be empty. Anyone can read them.
func WithPreview(r *http.Request, title, image string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), previewKey{}, preview{title, image}))
}

// previewed returns the page with the request's preview, if it has one.
func previewed(r *http.Request, page file) file {
	p, _ := r.Context().Value(previewKey{}).(preview)
	if p == (preview{}) {
		return page
	}
	content := withOpenGraph(withOpenGraph(page.plain(), "image", p.image), "title", p.title)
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
