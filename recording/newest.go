package recording

import (
	"context"
	"maps"
	"slices"
)

// NewestQuery selects a page of the recordings of many rooms, the newest first.
type NewestQuery struct {
	InRoom func(room string) bool // is called with a lock held
	Before string                 // the Manifest.Cursor of the previous page's last item, or ""
	Limit  int
}

// first returns the cursors that belong on the page, in its order. It sorts its argument.
func (q NewestQuery) first(cursors []string) []string {
	slices.Sort(cursors)
	slices.Reverse(cursors)
	return cursors[:min(len(cursors), q.Limit)]
}

// newest returns the cursors of a page, of the recordings that are listed. Its cost grows with the
// number of rooms, and not with that of recordings.
func (x index) newest(q NewestQuery, isListed func(id string) bool) (page []string) {
	for room := range x {
		if !q.InRoom(room) {
			continue
		}
		cursors := x.after(room, "")
		if q.Before != "" {
			end, _ := slices.BinarySearch(cursors, q.Before)
			cursors = cursors[:end]
		}
		for _, cursor := range slices.Backward(cursors) {
			i, _ := slices.BinarySearch(page, cursor)
			if i == 0 && len(page) >= q.Limit {
				break
			}
			if isListed(cursorID(cursor)) {
				page = slices.Insert(page, i, cursor)
				page = page[max(0, len(page)-q.Limit):]
			}
		}
	}
	slices.Reverse(page)
	return page
}

// Newest returns the summaries of a page of this node's recordings.
func (a *Archive) Newest(q NewestQuery) (page []Manifest) {
	a.confirm()
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	isListed := func(id string) bool { return a.table.entries[id].isVisible() && !a.hidden.has(id) }
	for _, cursor := range a.table.order.newest(q, isListed) {
		page = append(page, a.table.entries[cursorID(cursor)].info().summary())
	}
	return page
}

// Newest is like Page for a NewestQuery.
func (c *Catalog) Newest(ctx context.Context, q NewestQuery, known map[string]Manifest) (page []Manifest, err error) {
	found, err := c.complete(ctx, known, func(found map[string]Manifest) []catalogItem { return c.missingNewest(q, found) })
	for _, cursor := range q.first(slices.Collect(maps.Keys(found))) {
		page = append(page, found[cursor])
	}
	return page, err
}

// missingNewest returns the items that belong on a page and are not in found.
func (c *Catalog) missingNewest(q NewestQuery, found map[string]Manifest) (items []catalogItem) {
	isFound := make(map[string]bool, len(found))
	for _, m := range found {
		isFound[m.ID] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	stored := c.order.newest(q, func(id string) bool { return !isFound[id] && !c.archive.hidden.has(id) })
	for _, cursor := range q.first(slices.AppendSeq(stored, maps.Keys(found))) {
		if _, isKnown := found[cursor]; !isKnown {
			items = append(items, c.items[cursorID(cursor)])
		}
	}
	return items
}
