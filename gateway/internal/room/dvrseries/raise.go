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
		if !c.lowers() {
			return c, true
		}
	}
	return KeepChange{}, false
}

// HasForgotten reports whether the record is too full for a change at a time.
func (r Record) HasForgotten(at time.Time) bool {
	return len(r.Keeps) >= maxKeepChanges && at.Before(r.Keeps[0].At)
}

// DoubtsErasure reports whether the room's DVR.Erased may be no order. Releases of registry version 4
// also set it when keep is raised, and an operator repeats a raise that a rollback has undone.
func (r Record) DoubtsErasure(d *cluster.DVR) bool {
	return d.Erased.After(r.Erased) && slices.ContainsFunc(r.Keeps, func(c KeepChange) bool { return c.Recovered })
}

// LacksRaise reports whether the record should have a raise of keep at a time, and does not.
func (r Record) LacksRaise(at time.Time) bool {
	return !r.IsDeleted() && !r.HasForgotten(at) && time.Until(at) <= MaxClockSkew &&
		!slices.ContainsFunc(r.Keeps, func(c KeepChange) bool { return !c.lowers() && c.At.UnixMilli() == at.UnixMilli() })
}

// AddRaise adds a raise of keep that the registry lacks. Its From must be 0, so that it only protects
// video, and hides none.
func AddRaise(ctx context.Context, registry *cluster.Node, id ID, raise KeepChange) error {
	stored, _ := registry.Entry(Table, id.key())
	r := decode(stored)
	if !r.LacksRaise(raise.At) {
		return nil
	}
	r.Keeps = append(r.Keeps, raise)
	slices.SortStableFunc(r.Keeps, func(a, b KeepChange) int { return a.At.Compare(b.At) })
	e := r.entry(id, time.Now())
	e.Revision = stored.Revision
	_, err := registry.PutEntry(ctx, cluster.Request{}, e)
	return err
}
