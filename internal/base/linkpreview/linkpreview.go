// Package linkpreview passes a page the details that chat programs show beside its link.
package linkpreview

import (
	"context"
	"net/http"
)

// Preview is a title and the URL of an image. Either may be empty. Anyone can read them.
type Preview struct{ Title, Image string }

type key struct{}

// With returns a request for which a page declares p.
func With(r *http.Request, p Preview) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), key{}, p))
}

// Of returns a request's preview, or the zero value.
func Of(r *http.Request) Preview {
	p, _ := r.Context().Value(key{}).(Preview)
	return p
}
