package summary

import (
	"bytes"
	"encoding/csv"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
)

// column is a column of figures. Its name is the figure's path in JSON.
type column struct {
	name  string
	value func(*rollup.Metrics) string
}

var fixedColumns = []column{
	{"publisher_sessions", func(m *rollup.Metrics) string { return integer(&m.PublisherSessions) }},
	{"viewer_sessions", func(m *rollup.Metrics) string { return integer(&m.ViewerSessions) }},
	{"peak_viewers", func(m *rollup.Metrics) string { return integer(&m.PeakViewers) }},
	{"minutes_watched", func(m *rollup.Metrics) string { return decimal(&m.MinutesWatched) }},
	{"minutes_published", func(m *rollup.Metrics) string { return decimal(&m.MinutesPublished) }},
	{"bytes_sent", func(m *rollup.Metrics) string { return integer(&m.BytesSent) }},
	{"bytes_received", func(m *rollup.Metrics) string { return integer(&m.BytesReceived) }},
	{"start_ms.count", func(m *rollup.Metrics) string { return integer(&m.StartMS.Count) }},
	{"start_ms.p50", func(m *rollup.Metrics) string { return integer(m.StartMS.P50) }},
	{"start_ms.p95", func(m *rollup.Metrics) string { return integer(m.StartMS.P95) }},
	{"start_ms.p99", func(m *rollup.Metrics) string { return integer(m.StartMS.P99) }},
	{"freezes", func(m *rollup.Metrics) string { return integer(&m.Freezes) }},
	{"freeze_ratio", func(m *rollup.Metrics) string { return decimal(m.FreezeRatio) }},
	{"layer_changes", func(m *rollup.Metrics) string { return integer(&m.LayerChanges) }},
	{"drops", func(m *rollup.Metrics) string { return integer(&m.Drops) }},
}

func integer(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

func decimal(f *float64) string {
	if f == nil {
		return ""
	}
	return strconv.FormatFloat(*f, 'f', -1, 64)
}

// causeColumns returns a column for each cause that occurs in totals.
func causeColumns(prefix string, totals *rollup.Metrics, causes func(*rollup.Metrics) map[string]int64) (columns []column) {
	for _, cause := range slices.Sorted(maps.Keys(causes(totals))) {
		columns = append(columns, column{prefix + "." + cause, func(m *rollup.Metrics) string { return strconv.FormatInt(causes(m)[cause], 10) }})
	}
	return columns
}

// CSV returns the items as CSV (RFC 4180) with a header. It has no row of totals, which
// would be added to the sum of a column.
func (r *Result) CSV() ([]byte, error) {
	columns := slices.Concat(fixedColumns,
		causeColumns("drop_causes", &r.Totals, func(m *rollup.Metrics) map[string]int64 { return m.DropCauses }),
		causeColumns("trouble_causes", &r.Totals, func(m *rollup.Metrics) map[string]int64 { return m.TroubleCauses }),
		causeColumns("layer_causes", &r.Totals, func(m *rollup.Metrics) map[string]int64 { return m.LayerCauses }))
	rows := [][]string{{"key"}}
	for _, c := range columns {
		rows[0] = append(rows[0], c.name)
	}
	for _, item := range r.Items {
		row := []string{item.Key}
		if !slices.Contains(intervals, r.By) {
			row[0] = quoteText(item.Key)
		}
		for _, c := range columns {
			row = append(row, c.value(&item.Metrics))
		}
		rows = append(rows, row)
	}
	var text bytes.Buffer
	w := csv.NewWriter(&text)
	w.UseCRLF = true
	err := w.WriteAll(rows)
	return text.Bytes(), err
}

// converted matches text that a spreadsheet may read as a formula, a number, a truth value
// or a date: all that does not begin with a letter, and English names such as TRUE and mar-1.
var converted = regexp.MustCompile(`(?i)^([^a-z_(]|\(\W*\d|(true|false)$|` +
	`(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)[-./ ]*\d[-./ \d]*$)`)

// quoteText puts an apostrophe before text that a spreadsheet would convert. Double quotes
// do not prevent that.
func quoteText(text string) string {
	if converted.MatchString(text) {
		return "'" + text
	}
	return text
}
