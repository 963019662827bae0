package dvrseries

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

// LastRaise returns the latest change that has raised keep.
func (r Record) LastRaise() (KeepChange, bool) {
	for _, c := range slices.Backward(r.Keeps) {
		if !c.Lowers() {
			return c, true
		}
	}
	return KeepChange{}, false
}

// LacksRaise reports whether the record should have a raise of keep at a time, and does not.
func (r Record) LacksRaise(at time.Time) bool {
	isForgotten := len(r.Keeps) >= maxKeepChanges && at.Before(r.Keeps[0].At)
	return !r.IsDeleted() && !isForgotten && time.Until(at) <= MaxClockSkew &&
		!slices.ContainsFunc(r.Keeps, func(c KeepChange) bool { return !c.Lowers() && c.At.UnixMilli() == at.UnixMilli() })
}

// RecoverRaise adds a raise of keep that the registry has lost. Its From is 0, so that it only protects
// video, and hides none.
func RecoverRaise(ctx context.Context, registry *cluster.Node, id ID, at time.Time, keep int) error {
	stored, _ := registry.Entry(Table, id.key())
	r := decode(stored)
	if !r.LacksRaise(at) {
		return nil
	}
	r.Keeps = append(r.Keeps, KeepChange{At: at, To: keep})
	slices.SortStableFunc(r.Keeps, func(a, b KeepChange) int { return a.At.Compare(b.At) })
	e := r.entry(id, time.Now())
	e.Revision = stored.Revision
	_, err := registry.PutEntry(ctx, cluster.Request{}, e)
	return err
}
