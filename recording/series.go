package recording

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// SeriesID returns the id of the first recording in the series, which may be this one.
func (m *Manifest) SeriesID() string { return cmp.Or(m.Series, m.ID) }

// Resume continues the series of a recording that ended with its node. The new recording reports
// the gap. Errors are those of Start.
func (a *Archive) Resume(previous Manifest) (Manifest, error) {
	if err := previous.check(); err != nil {
		return Manifest{}, fmt.Errorf("recording: resume: %w", err)
	}
	r := a.newRecord(previous.Options)
	r.Series, r.Resumes = previous.SeriesID(), previous.ID
	r.omit(fmt.Sprintf("the gap from the interruption of recording %s on node %s until %s",
		previous.ID, previous.Nodes[len(previous.Nodes)-1], r.Started.UTC().Format(time.RFC3339)))
	return a.start(r, 0)
}

// Latest returns this node's newest recording of a series.
func (a *Archive) Latest(room, series string) (Manifest, bool) {
	a.confirm()
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	for _, cursor := range slices.Backward(a.table.order.after(room, "")) {
		if e := a.table.entries[cursorID(cursor)]; e.isVisible() && e.SeriesID() == series {
			return e.info(), true
		}
	}
	return Manifest{}, false
}
