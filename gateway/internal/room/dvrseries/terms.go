package dvrseries

import "time"

// Terms is what the changes of keep mean for one chunk (ADR 96). Zero times order nothing.
type Terms struct {
	Ordered time.Time // its video before this was beyond a lower keep, and so is erased
	Expired time.Time // that before this had expired when keep was raised
	Keep    int       // with which it was written, unless that was changed since
}

// Terms interprets the changes of keep for a chunk that began at a time, with a keep.
func (r Record) Terms(from time.Time, keep int, now time.Time) Terms {
	t := Terms{Keep: keep}
	for _, change := range r.Keeps {
		switch at := change.dateFor(from, now).Truncate(time.Millisecond); { // the precision of a chunk's times
		case !from.Before(at):
		case change.lowers():
			t.Keep = min(t.Keep, change.To)
			t.Ordered = later(t.Ordered, earlier(at, now).Add(-seconds(change.To)))
		default:
			if t.Keep <= change.From && at.Sub(now) <= MaxClockSkew { // a restore may have lowered From
				t.Expired = later(t.Expired, at.Add(-seconds(change.From)))
			}
			t.Keep = max(t.Keep, change.To)
		}
	}
	return t
}

// dateFor returns the date of the change for video that begins at a time.
func (c KeepChange) dateFor(from, now time.Time) time.Time {
	if c.Original.IsZero() || now.Before(c.Original) || from.Before(c.Spared) {
		return c.At
	}
	return c.Original
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
