package recording

import "slices"

// Cursor returns the position of the recording in lists. Cursors sort by start time, then by id.
func (m *Manifest) Cursor() string {
	return m.Started.UTC().Format("20060102150405.000000000") + m.ID
}

func cursorID(cursor string) string { return cursor[len(cursor)-idLength:] }

// index orders the recordings of each room, so that the cost of a page is proportional
// to its size. Its owner synchronizes all access, reads included.
type index map[string]*roomIndex

type roomIndex struct {
	cursors  []string
	unsorted bool // sorting waits for the next read, or loading would be quadratic
}

func (x index) add(room, cursor string) {
	if r := x[room]; r != nil {
		r.unsorted = r.unsorted || cursor < r.cursors[len(r.cursors)-1]
		r.cursors = append(r.cursors, cursor)
		return
	}
	x[room] = &roomIndex{cursors: []string{cursor}}
}

func (x index) remove(room, cursor string) {
	all := x.after(room, "")
	switch i, found := slices.BinarySearch(all, cursor); {
	case !found:
	case len(all) == 1:
		delete(x, room)
	default:
		x[room].cursors = slices.Delete(all, i, i+1)
	}
}

// after returns the cursors that follow cursor. The slice is valid until the index changes.
func (x index) after(room, cursor string) []string {
	r := x[room]
	if r == nil {
		return nil
	}
	if r.unsorted {
		slices.Sort(r.cursors)
		r.unsorted = false
	}
	i, found := slices.BinarySearch(r.cursors, cursor)
	if found {
		i++
	}
	return r.cursors[i:]
}
