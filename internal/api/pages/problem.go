package pages

import (
	"html/template"
	"net/http"

	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/problem"
	"github.com/sluicemedia/sluice/session"
)

var problemPage = template.Must(template.New("problem").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{{.Name}}</title>
<style>body{font:1rem/1.5 system-ui,sans-serif;max-width:40rem;margin:3rem auto;padding:0 1rem}</style>
<h1>{{.Title}}</h1>
{{if .Status}}<p>Problem <code>{{.Name}}</code>, HTTP status {{.Status}}.</p>
<p>{{.Remedy}}</p>
{{end}}{{with .Cause}}<p>Cause <code>{{.Cause}}</code> of a session that ended, stays silent or does not connect.</p>
{{with .Publisher}}<p>Publishers: {{.}}</p>
{{end}}{{with .Viewer}}<p>Viewers: {{.}}</p>
{{end}}{{end}}`))

// problem explains a problem type or a session's cause. A name that is both has one meaning.
func (h *Handlers) problem(w http.ResponseWriter, r *api.Request) error {
	name := r.Param("name")
	t, isProblem := problem.Lookup(name)
	advice, isCause := h.Advice(session.Cause(name))
	data := struct {
		Name, Title, Remedy string
		Status              int
		Cause               *session.Advice
	}{Name: name}
	switch {
	case isProblem:
		data.Title, data.Remedy, data.Status = t.Title, t.Remedy, t.Status
	case isCause:
		data.Title = advice.Title
	default:
		return problem.New("not-found")
	}
	if isCause {
		data.Cause = &advice
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	return problemPage.Execute(w, data)
}
