package api

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html/template"
	"mime"
	"net/http"
	"strconv"
	"strings"
)

// pageStyle repeats the colors of web/assets/style.css. It is inline because the page
// must also be readable when the node refuses every request, as it does for plain HTTP.
const pageStyle = `:root{color-scheme:light dark;--bg:#f5f6f7;--text:#12181d;--muted:#5a6570;--accent:#0a7d74}
@media (prefers-color-scheme:dark){:root{--bg:#0d1114;--text:#e9eef1;--muted:#93a1ac;--accent:#3cbfb2}}
body{margin:0;min-height:100vh;display:grid;place-items:center;background:var(--bg);color:var(--text);font:16px/1.5 system-ui,sans-serif}
main{max-width:34rem;padding:24px;overflow-wrap:anywhere}
h1{margin:0 0 12px;font-size:26px;line-height:1.25;letter-spacing:-.01em}
a{color:var(--accent);text-underline-offset:3px}
nav{display:flex;flex-wrap:wrap;gap:8px 24px;margin:24px 0;font-weight:600}
footer{color:var(--muted);font-size:13px}`

var pageTemplate = template.Must(template.New("page").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>{{.Title}}</title>
<link rel="icon" href="{{.Root}}assets/icon.svg">
<style>` + pageStyle + `</style>
<main>
<h1>{{.Title}}</h1>
{{range .Paragraphs}}<p>{{.}}</p>
{{end}}<nav><a href="{{.Root}}" target="_top">Start page</a>{{with .Problem}} <a href="{{$.Root}}problems/{{.}}" target="_top">About this error</a>{{end}}</nav>
<footer>{{.Footer}}</footer>
</main>
`))

// Page is a page of plain text that explains an error to a person.
type Page struct {
	Title      string
	Paragraphs []string
	Problem    string // the problem type to link to, or ""
	Footer     string
}

// Render returns the page's HTML for a request, and sets its headers in h.
func (p Page) Render(h http.Header, r *http.Request) []byte {
	var body bytes.Buffer
	_ = pageTemplate.Execute(&body, struct { // strings always render into a buffer
		Page
		Root string
	}{p, relativeRoot(r)})
	sum := sha256.Sum256([]byte(pageStyle))
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; img-src 'self'; base-uri 'none'; form-action 'none'; style-src 'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")
	return body.Bytes()
}

func errorPage(doc Document) Page {
	name := strings.TrimPrefix(doc.Type, "/problems/")
	return Page{
		Title: doc.Title, Paragraphs: []string{doc.Detail}, Problem: name,
		Footer: fmt.Sprintf("HTTP %d · %s · request %s", doc.Status, name, doc.RequestID),
	}
}

// hadTrailingSlash reports whether httpx.TrimTrailingSlash has changed the path.
func hadTrailingSlash(r *http.Request) bool {
	sent, _, _ := strings.Cut(r.RequestURI, "?")
	return strings.HasSuffix(sent, "/") && !strings.HasSuffix(r.URL.EscapedPath(), "/")
}

// relativeRoot returns the node's root relative to the request's URL, so that links
// also work where a proxy serves the node below a path prefix.
func relativeRoot(r *http.Request) string {
	depth := strings.Count(r.URL.EscapedPath(), "/") - 1
	if hadTrailingSlash(r) {
		depth++
	}
	if depth <= 0 {
		return "./"
	}
	return strings.Repeat("../", depth)
}

// prefersHTML reports whether the Accept header names HTML with a higher weight than
// JSON (RFC 9110 section 12.5.1).
func prefersHTML(r *http.Request) bool {
	if strings.HasPrefix(r.UserAgent(), "Java/") { // HttpURLConnection asks for HTML by default
		return false
	}
	var html, json float64
	for item := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		mediaType, params, err := mime.ParseMediaType(item)
		weight := 1.0
		if q, ok := params["q"]; ok {
			weight, err = strconv.ParseFloat(q, 64)
		}
		switch {
		case err != nil:
		case mediaType == "text/html":
			html = weight
		case mediaType == JSON || mediaType == "application/problem+json":
			json = max(json, weight)
		}
	}
	return html > json
}
