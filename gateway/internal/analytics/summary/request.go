package summary

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

const (
	day          = 24 * time.Hour
	defaultRange = day
	defaultLimit = 1000 // items, unless they are intervals or rows of a CSV file
)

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
	to = now.UTC().Truncate(time.Minute).Add(time.Minute)
	if toText != "" {
		if to, err = httpx.ParseTime("to", toText, now, day); err != nil {
			return from, to, err
		}
	}
	from = httpx.ClampTime(to.Add(-defaultRange))
	if fromText != "" {
		from, err = httpx.ParseTime("from", fromText, now, 0)
	}
	switch {
	case err != nil:
		return from, to, err
	case from.Before(to):
		return from, to, nil
	case toText == "": // from is in the future
		return from, from.Add(time.Minute), nil
	}
	return from, to, malformed("from (%s) must be before to (%s).", from.Format(time.RFC3339), to.Format(time.RFC3339))
}
