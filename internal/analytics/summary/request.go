package summary

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/node/problem"
)

const (
	day          = 24 * time.Hour
	defaultRange = day
	defaultLimit = 1000 // items, unless they are intervals or rows of a CSV file
)

// Times are clamped to this range, in which they can be rounded and subtracted.
var earliest, latest = time.Unix(0, 0).UTC(), time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

var (
	intervals = []rollup.Grouping{rollup.ByMinute, rollup.ByHour, rollup.ByDay}
	groupings = append([]rollup.Grouping{
		rollup.ByRoom, rollup.ByNode, rollup.ByRegion, rollup.ByCountry, rollup.ByClient, rollup.ByDevice, rollup.ByProtocol,
	}, intervals...)
)

// Request is a request for a summary.
type Request struct {
	From, To time.Time
	Room     string // "" for all
	By       rollup.Grouping
	Limit    int // of items
	CSV      bool
}

// ParseRequest reads the query parameters of a request. An empty one has its default.
func ParseRequest(query url.Values, now time.Time) (r Request, err error) {
	r.From, r.To, err = parseRange(query.Get("from"), query.Get("to"), now)
	if err != nil {
		return r, err
	}
	r.Room = query.Get("room")
	if r.Room != "" && !name.Valid(r.Room) {
		return r, malformed("room must be 1 to 64 of A-Z a-z 0-9 . _ - and must not begin with a dot.")
	}
	r.By = cmp.Or(rollup.Grouping(query.Get("by")), rollup.ByRoom)
	if !slices.Contains(groupings, r.By) {
		return r, malformed("by must be room, node, region, country, client, device, protocol, minute, hour or day.")
	}
	format := query.Get("format")
	r.CSV = format == "csv"
	if !r.CSV && format != "json" && format != "" {
		return r, malformed("format must be json or csv.")
	}
	r.Limit = defaultLimit
	if r.CSV || slices.Contains(intervals, r.By) {
		r.Limit = rollup.MaxItems
	}
	if text := query.Get("limit"); text != "" {
		r.Limit, err = strconv.Atoi(text)
		if err != nil || r.Limit < 1 || r.Limit > rollup.MaxItems {
			return r, malformed("limit must be 1 to %d.", rollup.MaxItems)
		}
	}
	return r, nil
}

func malformed(format string, args ...any) error {
	return problem.Newf("query-malformed", format, args...)
}

func parseRange(fromText, toText string, now time.Time) (from, to time.Time, err error) {
	const want = "%s must be a time such as 2030-01-31T18:00:00Z, a date such as 2030-01-31, Unix seconds, or an age such as 90m, 24h or 7d."
	to, ok := now.UTC().Truncate(time.Minute).Add(time.Minute), true
	if toText != "" {
		if to, ok = parseTime(toText, now, day); !ok {
			return from, to, malformed(want, "to")
		}
	}
	from = clamp(to.Add(-defaultRange))
	if fromText != "" {
		from, ok = parseTime(fromText, now, 0)
	}
	switch {
	case !ok:
		return from, to, malformed(want, "from")
	case from.Before(to):
		return from, to, nil
	case toText == "": // from is in the future
		return from, from.Add(time.Minute), nil
	}
	return from, to, malformed("from (%s) must be before to (%s).", from.Format(time.RFC3339), to.Format(time.RFC3339))
}

var (
	// timestamp matches a date and a time, with optional seconds and offset. A space before
	// the offset is a plus sign that the client did not escape.
	timestamp = regexp.MustCompile(`(?i)^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(?:Z|([-+ ])(\d\d):?(\d\d)?)?$`)
	age       = regexp.MustCompile(`^(?:now-|-)?(\d{1,5})([smhdw])$`)
	unixTime  = regexp.MustCompile(`^(0|\d{9,11})$`) // not a year, a date without hyphens, or milliseconds
	units     = map[string]int64{"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400}
)

// parseTime returns a time in UTC, which is also the default zone. A date stands for its
// start plus afterDate.
func parseTime(text string, now time.Time, afterDate time.Duration) (_ time.Time, ok bool) {
	t, err := time.Parse(time.DateOnly, text)
	t = t.Add(afterDate)
	if m := timestamp.FindStringSubmatch(text); m != nil {
		sign := cmp.Or(strings.TrimSpace(m[4]), "+")
		t, err = time.Parse(time.RFC3339, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+sign+cmp.Or(m[5], "00")+":"+cmp.Or(m[6], "00"))
	} else if m := age.FindStringSubmatch(text); m != nil {
		var n int64
		n, err = strconv.ParseInt(m[1], 10, 64)
		t = time.Unix(now.Unix()-n*units[m[2]], 0)
	} else if unixTime.MatchString(text) {
		var seconds int64
		seconds, err = strconv.ParseInt(text, 10, 64)
		t = time.Unix(seconds, 0)
	} else if text == "now" {
		t, err = now, nil
	}
	return clamp(t), err == nil
}

func clamp(t time.Time) time.Time {
	switch {
	case t.Before(earliest):
		return earliest
	case t.After(latest):
		return latest
	}
	return t.UTC()
}
