package dvr

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

var errEmpty = problem.Newf("not-found", "Nothing is stored for this time that this client may see. "+listHint)

const listHint = "GET /v1/rooms/{room}/dvr, or sluice rooms dvr list, shows what there is."

// explainEmpty adds to errEmpty how the times were read, and what is stored. It returns other errors unchanged.
func (v View) explainEmpty(ctx context.Context, r Range, err error) error {
	if !errors.Is(err, errEmpty) || r == (Range{}) {
		return err
	}
	stored := ""
	if spans, _, err := v.Spans(ctx, Range{}); err == nil && len(spans) > 0 {
		stored = "There is video " + Range{spans[0].From, spans[len(spans)-1].To}.text() + ". "
	}
	return problem.Newf("not-found", "Nothing is stored %s that this client may see. A time without a zone is read as UTC. %s%s", r.text(), stored, listHint)
}

// text describes a range that has at least one time.
func (r Range) text() string {
	from, to := r.From.UTC().Format(time.RFC3339), r.To.UTC().Format(time.RFC3339)
	switch {
	case r.From.IsZero():
		return "before " + to
	case r.To.IsZero():
		return "after " + from
	}
	return "from " + from + " to " + to
}
