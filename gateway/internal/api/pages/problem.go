package pages

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// problem explains a problem type or a session's cause. A name that is both has one meaning.
func (h *Handlers) problem(w http.ResponseWriter, r *api.Request) error {
	name := r.Param("name")
	var page api.Page
	var kinds []string
	if t, ok := problem.Lookup(name); ok {
		page.Title, page.Paragraphs = t.Title, []string{t.Remedy}
		kinds = append(kinds, fmt.Sprintf("Problem %s, HTTP status %d.", name, t.Status))
	}
	if advice, ok := h.Advice(diagnosis.Cause(name)); ok {
		if page.Title == "" {
			page.Title = advice.Title
		}
		page.Paragraphs = append(page.Paragraphs, adviceParagraphs(advice)...)
		kinds = append(kinds, "Session cause "+name+".")
	}
	if kinds == nil {
		return problem.Newf("not-found", "There is no problem type or session cause of this name.")
	}
	page.Footer = strings.Join(kinds, " ")
	_, _ = w.Write(page.Render(w.Header(), r.Request)) // fails only if the client has disconnected
	return nil
}

func adviceParagraphs(advice diagnosis.Advice) (paragraphs []string) {
	if advice.Publisher == advice.Viewer {
		return []string{advice.Publisher}
	}
	if advice.Publisher != "" {
		paragraphs = append(paragraphs, "Publishers: "+advice.Publisher)
	}
	if advice.Viewer != "" {
		paragraphs = append(paragraphs, "Viewers: "+advice.Viewer)
	}
	return paragraphs
}
