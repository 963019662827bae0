package rollup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// A Grouping decides what the items of a summary are.
type Grouping string

// Groupings.
const (
	ByRoom     Grouping = "room"
	ByNode     Grouping = "node"
	ByRegion   Grouping = "region"
	ByCountry  Grouping = "country"
	ByClient   Grouping = "client"
	ByDevice   Grouping = "device"
	ByProtocol Grouping = "protocol"
	ByMinute   Grouping = "minute"
	ByHour     Grouping = "hour"
	ByDay      Grouping = "day"
)

// label returns the index of the label that g groups by, or -1.
func (g Grouping) label() int {
	return slices.Index([]Grouping{ByRoom, ByRegion, ByCountry, ByClient, ByDevice, ByProtocol}, g)
}

// interval returns the length in minutes of the intervals that g groups by, or 0.
func (g Grouping) interval() int64 {
	switch g {
	case ByMinute:
		return 1
	case ByHour:
		return 60
	case ByDay:
		return minutesPerDay
	default:
		return 0
	}
}

// Resolutions of a result.
const (
	minuteResolution = "minute"
	dayResolution    = "day"
)

const defaultMaxCurveBytes = 16 << 20

// A Query selects and groups roll-ups.
type Query struct {
	// From is inclusive and To is exclusive. Both are rounded outwards to minutes, or to days
	// where the minutes are no longer kept.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Room string    `json:"room,omitempty"` // empty: all
	// Allow, if set, limits the query to the rooms for which it returns true, never "(other)".
	Allow func(room string) bool `json:"-"`
	By    Grouping               `json:"by,omitempty"` // empty: ByRoom
	// Origins lists the IDs of the origins to count. If it is nil, all are counted.
	Origins []string `json:"origins"`
	// Days rounds the range to days even if its minutes are kept.
	Days bool `json:"days,omitempty"`
	// MaxCurveBytes limits the part of the result that makes peaks across origins exact, which
	// takes about 7 bytes per session. 0 means 16 MiB.
	MaxCurveBytes int `json:"max_curve_bytes,omitempty"`
}

// Validate returns an error that tells a user what is wrong with the query.
func (q Query) Validate() error {
	if by := cmp.Or(q.By, ByRoom); by != ByNode && by.label() < 0 && by.interval() == 0 {
		return errors.New("by must be room, node, region, country, client, device, protocol, minute, hour or day")
	}
	if !q.From.Before(q.To) {
		return errors.New("from must be before to")
	}
	return nil
}

// Query sums the roll-ups that q selects.
func (s *Store) Query(ctx context.Context, q Query) (*Partial, error) {
	if err := q.Validate(); err != nil {
		return nil, err
	}
	q.By = cmp.Or(q.By, ByRoom)
	var sc *scan
	err := s.view(func(tx *bbolt.Tx) error {
		origins, err := allOrigins(tx)
		if err != nil {
			return err
		}
		if q.Origins != nil {
			origins = slices.DeleteFunc(origins, func(o *origin) bool { return !slices.Contains(q.Origins, o.id) })
		}
		sc = newScan(q, s.retention(), origins)
		for _, o := range origins {
			sc.result.Origins = append(sc.result.Origins, s.describe(o))
			if err := sc.addOrigin(ctx, o); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.cfg.Path, err)
	}
	s.reportDamagedRows(sc.damaged)
	sc.result.truncate()
	return sc.result, nil
}

// A scan is the state of a running query.
type scan struct {
	Query
	from, to int64 // rounded
	label    int   // see Grouping.label
	interval int64 // see Grouping.interval
	result   *Partial
	sorter   *stepSorter
	damaged  int
	deferred map[*group][]encodedCell // see addDeferred
	copied   []byte                   // the latest curves share it

	// The bytes that the curves of the totals and of the items may still take.
	totalsBudget, itemsBudget int

	node     string   // of the current origin
	day      int64    // the current day
	unsealed []*group // the items with steps of the current day
	// The group of the last cell, unless the query groups by a label.
	last      *group
	lastStart int64
}

func newScan(q Query, kept cutoff, origins []*origin) *scan {
	from, to := minuteOf(q.From), minuteOf(q.To.Add(time.Minute-1))
	for _, o := range origins {
		kept.minutesFrom = max(kept.minutesFrom, o.minutesFrom)
	}
	resolution, interval := minuteResolution, q.By.interval()
	if q.Days || from < kept.minutesFrom {
		resolution, from = dayResolution, dayOf(from)
		if q.Days || dayOf(to) < kept.minutesFrom {
			to = dayOf(to + minutesPerDay - 1)
		}
		if interval > 0 {
			interval = minutesPerDay
		}
	}
	budget := cmp.Or(q.MaxCurveBytes, defaultMaxCurveBytes) / 2
	return &scan{
		Query: q, from: max(from, kept.daysFrom), to: to, label: q.By.label(), interval: interval,
		sorter: new(stepSorter), deferred: map[*group][]encodedCell{}, totalsBudget: budget, itemsBudget: budget,
		result: &Partial{From: timeOf(from), To: timeOf(to), Resolution: resolution, by: q.By, items: map[string]*group{}},
	}
}

// An encodedCell is a cell in the memory map of the file.
type encodedCell struct {
	minute int64
	sums   []byte
}

type journalCell struct {
	encodedCell
	labels []byte
}

// addOrigin adds the days of an origin, the newest first.
func (sc *scan) addOrigin(ctx context.Context, o *origin) error {
	sc.node, _ = o.names()
	var days []int64
	journal := map[int64][]journalCell{} // by day
	sc.damaged += o.readJournal(func(minute int64, labels, sums []byte) {
		if minute < sc.from || minute >= sc.to || !sc.includes(labelAt(labels, roomLabel)) {
			return
		}
		day := dayOf(minute)
		if journal[day] == nil {
			days = append(days, day)
		}
		journal[day] = append(journal[day], journalCell{encodedCell{minute, sums}, labels})
	})
	c := o.days.Cursor()
	for k, _ := c.Seek(dayKey(dayOf(sc.from))); k != nil && minuteOfKey(k) < sc.to; k, _ = c.Next() {
		days = append(days, minuteOfKey(k))
	}
	slices.Sort(days)
	for i, day := range slices.Backward(slices.Compact(days)) {
		if err := ctx.Err(); err != nil {
			return err
		}
		sc.day, sc.last = day, nil
		sc.addRows(o, len(journal[day]) == 0)
		for _, cell := range journal[day] {
			sc.addCell(cell.minute, labelAt(cell.labels, roomLabel), cell.labels, cell.sums)
		}
		sc.seal(&sc.result.totals, &sc.totalsBudget)
		for _, g := range sc.unsealed {
			sc.seal(g, &sc.itemsBudget)
		}
		sc.unsealed = sc.unsealed[:0]
		isLarge := len(sc.result.items) > 2*MaxItems
		if isLarge || i%32 == 0 { // includes the last day
			sc.addDeferred()
		}
		if isLarge {
			sc.result.truncate()
		}
	}
	return nil
}

// addDeferred adds the cells of many days item by item. Day by day, a thousand items would not fit
// in the CPU's cache.
func (sc *scan) addDeferred() {
	for g, cells := range sc.deferred {
		g.curves = slices.Grow(g.curves, len(cells))
		for _, cell := range cells {
			sc.day = cell.minute
			sc.addTo(g, cell.sums, true)
		}
	}
	clear(sc.deferred)
}

func (sc *scan) includes(room []byte) bool {
	return (sc.Room == "" || sc.Room == string(room)) && (sc.Allow == nil || string(room) != otherKey && sc.Allow(string(room)))
}

// addRows adds the current day from the smallest table that can answer. isComplete says that the
// journal adds nothing to it.
func (sc *scan) addRows(o *origin, isComplete bool) {
	from, to := max(sc.from, sc.day), min(sc.to, sc.day+minutesPerDay)
	switch {
	case sc.interval > 0 && sc.interval < minutesPerDay || !sc.coversDay(o, from, to):
		sc.readRows(o, minuteDetails, from, to, sc.addCell)
	case sc.Room != "" || sc.Allow != nil:
		sc.readRows(o, dayDetails, sc.day, sc.day+1, sc.addCell)
	default:
		// Each group has one cell here, so its curve can stay encoded if nothing is added to it.
		items := dayTotals
		if sc.label >= 0 {
			items = dayByLabel + table(sc.label)
		}
		sc.readRows(o, dayTotals, sc.day, sc.day+1, func(_ int64, _, _, sums []byte) {
			sc.addTo(&sc.result.totals, sums, isComplete)
		})
		sc.readRows(o, items, sc.day, sc.day+1, func(minute int64, _, labels, sums []byte) {
			if g := sc.itemOf(minute, labelAt(labels, roomLabel), labels); isComplete {
				sc.deferred[g] = append(sc.deferred[g], encodedCell{minute, sums})
			} else {
				sc.addTo(g, sums, false)
			}
		})
	}
}

// coversDay reports whether the minutes [from, to) hold all rows of the current day, as is usual
// for a range that ends now. The minutes from to on are never deleted, or to would have been rounded.
func (sc *scan) coversDay(o *origin, from, to int64) bool {
	key, _ := o.rows.Cursor().Seek(rowKey{minuteDetails, to, ""}.encode())
	t, next, _ := splitRowKey(key)
	return from == sc.day && (t != minuteDetails || next >= sc.day+minutesPerDay)
}

// readRows calls visit for the cells of the included rooms in the minutes [from, to) of a table.
func (sc *scan) readRows(o *origin, t table, from, to int64, visit func(minute int64, room, labels, sums []byte)) {
	c := o.rows.Cursor()
	for k, v := c.Seek(rowKey{t, from, sc.Room}.encode()); ; {
		found, minute, room := splitRowKey(k)
		if found != t || minute >= to {
			return
		}
		if sc.includes(room) {
			d := verified(v)
			d.int() // the version
			for d.more() {
				visit(minute, room, d.bytes(), d.bytes())
			}
			if d.err != nil {
				sc.damaged++
			}
		}
		switch {
		case sc.Room == "":
			k, v = c.Next()
		case string(room) < sc.Room:
			k, v = c.Seek(rowKey{t, minute, sc.Room}.encode())
		default:
			k, v = c.Seek(rowKey{t, minute + 1, sc.Room}.encode())
		}
	}
}

func (sc *scan) addCell(minute int64, room, labels, sums []byte) {
	sc.addTo(&sc.result.totals, sums, false)
	sc.addTo(sc.itemOf(minute, room, labels), sums, false)
}

func (sc *scan) itemOf(minute int64, room, labels []byte) *group {
	if sc.label >= 0 {
		key := room
		if sc.label != roomLabel {
			key = labelAt(labels, sc.label)
		}
		if g := sc.result.items[string(key)]; g != nil { // does not allocate
			return g
		}
		return entry(sc.result.items, string(key))
	}
	if sc.interval == 0 {
		return entry(sc.result.items, sc.node)
	}
	if start := minute - minute%sc.interval; sc.last == nil || start != sc.lastStart {
		sc.last, sc.lastStart = entry(sc.result.items, timeOf(start).Format(time.RFC3339)), start
	}
	return sc.last
}

// addTo adds encoded sums to a group. isOnly says that it gets no others from this origin and day.
func (sc *scan) addTo(g *group, sums []byte, isOnly bool) {
	c, err := g.addEncoded(sums)
	isTotals := g == &sc.result.totals
	switch {
	case err != nil:
		sc.damaged++
	case c.peak == 0:
	case isOnly && isTotals:
		sc.addCurve(g, c, &sc.totalsBudget)
	case isOnly:
		sc.addCurve(g, c, &sc.itemsBudget)
	default:
		if g.steps == nil && !isTotals {
			sc.unsealed = append(sc.unsealed, g)
		}
		// Most steps are the ends of minutes, which cancel out. Sorting removes them before the slice grows.
		if len(g.steps) >= 1024 && cap(g.steps)-len(g.steps) < len(c.steps) {
			g.steps, _ = sc.sorter.sort(g.steps)
			g.steps = slices.Grow(g.steps, 3*len(g.steps))
		}
		g.steps = decodeSteps(g.steps, c.steps)
	}
}

// seal turns the steps of a group into the curve of the current day.
func (sc *scan) seal(g *group, budget *int) {
	if steps, peak := sc.sorter.sort(g.steps); peak > 0 {
		sc.addCurve(g, curve{peak: peak, steps: encodeSteps(steps)}, budget)
	}
	g.steps = nil
}

func (sc *scan) addCurve(g *group, c curve, budget *int) {
	if len(c.steps) > *budget {
		c.steps = nil
	}
	*budget -= len(c.steps)
	// The steps may be in the file's memory map, which is only valid during the transaction.
	if len(c.steps) > cap(sc.copied)-len(sc.copied) {
		sc.copied = make([]byte, 0, max(len(c.steps), 64<<10))
	}
	start := len(sc.copied)
	sc.copied = append(sc.copied, c.steps...)
	g.curves = append(g.curves, curve{sc.day, c.peak, sc.copied[start:]})
}
