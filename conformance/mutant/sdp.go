package mutant

import (
	"slices"
	"strings"
)

// description holds the lines of an SDP or a fragment, without line endings: those of
// the session and those of each section, starting with its m= line. It stays text so
// that unmodified lines pass through unparsed.
type description struct {
	session []string
	media   [][]string
}

func parse(text string) *description {
	d := &description{}
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		switch {
		case line == "":
		case strings.HasPrefix(line, "m="):
			d.media = append(d.media, []string{line})
		case len(d.media) == 0:
			d.session = append(d.session, line)
		default:
			last := len(d.media) - 1
			d.media[last] = append(d.media[last], line)
		}
	}
	return d
}

func (d *description) String() string {
	var b strings.Builder
	for _, part := range d.parts() {
		for _, line := range *part {
			b.WriteString(line + "\r\n")
		}
	}
	return b.String()
}

// parts returns pointers to the session lines and to each section, for editing in
// place.
func (d *description) parts() []*[]string {
	list := []*[]string{&d.session}
	for i := range d.media {
		list = append(list, &d.media[i])
	}
	return list
}

// edit replaces every line with f(line) and removes it if the result is empty. It
// reports whether any line changed.
func (d *description) edit(f func(line string) string) bool {
	changed := false
	for _, part := range d.parts() {
		for i, line := range *part {
			(*part)[i] = f(line)
			changed = changed || (*part)[i] != line
		}
		*part = slices.DeleteFunc(*part, func(line string) bool { return line == "" })
	}
	return changed
}

// drop removes the lines that equal one of the prefixes, or begin with one that ends in
// a colon or a space.
func (d *description) drop(prefixes ...string) {
	d.edit(func(line string) string {
		if slices.ContainsFunc(prefixes, func(p string) bool {
			return line == p || strings.HasPrefix(line, p) && (strings.HasSuffix(p, ":") || strings.HasSuffix(p, " "))
		}) {
			return ""
		}
		return line
	})
}

// swap replaces the lines that equal old.
func (d *description) swap(old, replacement string) bool {
	return d.edit(func(line string) string {
		if line == old {
			return replacement
		}
		return line
	})
}

// set replaces the value of every line that begins with prefix.
func (d *description) set(prefix, value string) bool {
	return d.edit(func(line string) string {
		if strings.HasPrefix(line, prefix) {
			return prefix + value
		}
		return line
	})
}

// add appends lines to every section.
func (d *description) add(lines ...string) {
	for i := range d.media {
		d.media[i] = append(d.media[i], lines...)
	}
}

// first returns the value of the first line that begins with prefix, or "".
func (d *description) first(prefix string) string {
	for _, part := range d.parts() {
		if v := valueOf(*part, prefix); v != "" {
			return v
		}
	}
	return ""
}

// has reports whether the description contains line.
func (d *description) has(line string) bool {
	return slices.ContainsFunc(d.parts(), func(part *[]string) bool { return slices.Contains(*part, line) })
}

// mids returns the mids of the sections in order.
func (d *description) mids() []string {
	var list []string
	for _, m := range d.media {
		list = append(list, valueOf(m, "a=mid:"))
	}
	return list
}

// bundle replaces the BUNDLE group with one that has all sections.
func (d *description) bundle() {
	d.drop("a=group:BUNDLE ", "a=group:BUNDLE")
	d.session = append(d.session, "a=group:BUNDLE "+strings.Join(d.mids(), " "))
}

// take removes section i from the description and the BUNDLE group, and returns it.
func (d *description) take(i int) []string {
	section := d.media[i]
	d.media = slices.Delete(d.media, i, i+1)
	if d.first("a=group:BUNDLE ") != "" {
		d.bundle()
	}
	return section
}

// insert inserts a section at index i and adds it to the BUNDLE group.
func (d *description) insert(i int, section []string) {
	d.media = slices.Insert(d.media, min(i, len(d.media)), section)
	if d.first("a=group:BUNDLE ") != "" {
		d.bundle()
	}
}

// kindOf returns the media type of a section.
func kindOf(section []string) string {
	kind, _, _ := strings.Cut(strings.TrimPrefix(section[0], "m="), " ")
	return kind
}

// formats returns the payload types of a section.
func formats(section []string) []string {
	fields := strings.Fields(section[0])
	if len(fields) < 4 {
		return nil
	}
	return fields[3:]
}

func valueOf(lines []string, prefix string) string {
	for _, line := range lines {
		if v, ok := strings.CutPrefix(line, prefix); ok {
			return v
		}
	}
	return ""
}
