package rollup

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"time"
)

// MaxItems is the number of items in a result. It covers eight days by minute.
const MaxItems = 12_000

// partialFormat is the first number of an encoded Partial.
const partialFormat = 1

// A Partial is the result of a query on some origins.
type Partial struct {
	From, To   time.Time // the range after rounding
	Resolution string    // "day" if the range had to be rounded to days, otherwise "minute"
	Origins    []Origin  // those that are counted

	by        Grouping
	truncated bool
	totals    group
	items     map[string]*group
}

// A group holds the sums of an item or of the totals.
type group struct {
	sums
	curves []curve
}

func (g *group) merge(other *group) {
	g.add(&other.sums)
	g.curves = append(g.curves, other.curves...)
}

// Merge adds the result of the same query on other origins. If the ranges were rounded
// differently, p gets the wider one.
func (p *Partial) Merge(other *Partial) error {
	if p.by != other.by {
		return fmt.Errorf("cannot merge roll-ups by %s and by %s", p.by, other.by)
	}
	for _, o := range other.Origins {
		if slices.ContainsFunc(p.Origins, func(counted Origin) bool { return counted.ID == o.ID }) {
			return fmt.Errorf("the roll-ups of %s would be counted twice", o.ID)
		}
	}
	p.Origins = append(p.Origins, other.Origins...)
	if other.From.Before(p.From) {
		p.From = other.From
	}
	if other.To.After(p.To) {
		p.To = other.To
	}
	if other.Resolution == dayResolution {
		p.Resolution = dayResolution
	}
	p.truncated = p.truncated || other.truncated
	p.totals.merge(&other.totals)
	for key, g := range other.items {
		entry(p.items, key).merge(g)
	}
	p.truncate()
	return nil
}

// sortedKeys returns intervals in the order of time, and other keys by the time watched, descending.
func (p *Partial) sortedKeys() []string {
	if p.by.interval() > 0 {
		return slices.Sorted(maps.Keys(p.items))
	}
	return slices.SortedFunc(maps.Keys(p.items), func(a, b string) int {
		return cmp.Or(cmp.Compare(p.items[b].counters[watchedMS], p.items[a].counters[watchedMS]), cmp.Compare(a, b))
	})
}

// truncate keeps the MaxItems latest intervals or most watched items.
func (p *Partial) truncate() {
	if len(p.items) <= MaxItems {
		return
	}
	keys := p.sortedKeys()
	if p.by.interval() > 0 {
		slices.Reverse(keys)
	}
	for _, key := range keys[MaxItems:] {
		delete(p.items, key)
	}
	p.truncated = true
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (p *Partial) MarshalBinary() ([]byte, error) {
	size := p.totals.estimateSize()
	for _, g := range p.items {
		size += g.estimateSize()
	}
	b := appendInt(make([]byte, 0, size), partialFormat)
	b = appendInt(appendInt(b, p.From.Unix()/60), p.To.Unix()/60)
	b = appendField(appendField(b, p.Resolution), string(p.by))
	b = appendInt(appendInt(b, intOf(p.truncated)), int64(len(p.Origins)))
	for _, o := range p.Origins {
		b = appendInt(appendInt(appendField(appendField(b, o.ID), o.Node), int64(o.Version)), intOf(o.Local))
	}
	sorter := new(stepSorter)
	b = p.totals.marshal(b, sorter)
	for key, g := range p.items {
		b = g.marshal(appendField(b, key), sorter)
	}
	return appendChecksum(b), nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (p *Partial) UnmarshalBinary(data []byte) error {
	d := verified(bytes.Clone(data))
	if found := d.int(); d.err == nil && found != partialFormat {
		return fmt.Errorf("roll-up result in the unknown format %d", found)
	}
	*p = Partial{
		From: timeOf(d.int()), To: timeOf(d.int()), Resolution: string(d.bytes()), by: Grouping(d.bytes()),
		truncated: d.int() != 0, items: map[string]*group{},
	}
	for n := d.int(); n > 0 && d.err == nil; n-- {
		p.Origins = append(p.Origins, Origin{string(d.bytes()), string(d.bytes()), uint64(d.int()), d.int() != 0})
	}
	p.totals.unmarshal(&d)
	for d.more() && len(p.items) < MaxItems {
		entry(p.items, string(d.bytes())).unmarshal(&d)
	}
	if d.more() {
		d.fail()
	}
	return d.err
}

// MarshalText returns the binary form in base64, for use in JSON.
func (p *Partial) MarshalText() ([]byte, error) {
	b, err := p.MarshalBinary()
	return base64.StdEncoding.AppendEncode(nil, b), err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Partial) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return p.UnmarshalBinary(b)
}

func (g *group) estimateSize() int {
	size := 128 + 16*len(g.causes) + 3*len(g.startMS)
	for _, c := range g.curves {
		size += 8 + len(c.steps)
	}
	return size
}

func (g *group) marshal(b []byte, sorter *stepSorter) []byte {
	b = appendInt(appendField(b, g.encode(nil, sorter)), int64(len(g.curves)))
	for _, c := range g.curves {
		b = appendField(appendInt(appendInt(b, c.day/minutesPerDay), c.peak), c.steps)
	}
	return b
}

func (g *group) unmarshal(d *decoder) {
	if _, err := g.addEncoded(d.bytes()); err != nil {
		d.fail()
	}
	n := d.int()
	g.curves = slices.Grow(g.curves, int(min(n, 1024)))
	for ; n > 0 && d.err == nil; n-- {
		g.curves = append(g.curves, curve{d.int() * minutesPerDay, d.int(), d.bytes()})
	}
}

func intOf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
