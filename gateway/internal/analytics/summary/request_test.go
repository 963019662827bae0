package summary

import (
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

var testNow = time.Date(2030, 1, 31, 18, 20, 30, 0, time.UTC)

func parse(t *testing.T, query string) (Request, error) {
	t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	return ParseRequest(values, testNow)
}

func TestParseRange(t *testing.T) {
	t.Parallel()
	const end = " 2030-01-31T18:21:00Z"
	for query, want := range map[string]string{
		"":                                     "2030-01-30T18:21:00Z" + end,
		"from=&to=&room=&by=&format=&limit=":   "2030-01-30T18:21:00Z" + end,
		"from=2030-01-31T12:00:00Z":            "2030-01-31T12:00:00Z" + end,
		"from=2030-01-31t12:00:00.250z":        "2030-01-31T12:00:00Z" + end,
		"from=2030-01-31T12:00:00%2B05:30":     "2030-01-31T06:30:00Z" + end,
		"from=2030-01-31T12:00:00+05:30":       "2030-01-31T06:30:00Z" + end,
		"from=2030-01-31T12:00:00-0300":        "2030-01-31T15:00:00Z" + end,
		"from=2030-01-31+12:00:00+01":          "2030-01-31T11:00:00Z" + end,
		"from=2030-01-31T12:00":                "2030-01-31T12:00:00Z" + end,
		"from=1896000000":                      "2030-01-30T10:40:00Z" + end,
		"from=0":                               "1970-01-01T00:00:00Z" + end,
		"from=0001-01-01T00:00:00Z":            "1970-01-01T00:00:00Z" + end,
		"from=99999w":                          "1970-01-01T00:00:00Z" + end,
		"from=5min":                            "2030-01-31T18:15:30Z" + end,
		"from=4m30s":                           "2030-01-31T18:16:00Z" + end,
		"from=now-1.5h":                        "2030-01-31T16:50:30Z" + end,
		"from=7d":                              "2030-01-24T18:20:30Z" + end,
		"from=-90m&to=now":                     "2030-01-31T16:50:30Z 2030-01-31T18:20:30Z",
		"from=now-2h&to=1h":                    "2030-01-31T16:20:30Z 2030-01-31T17:20:30Z",
		"from=2030-01-20&to=2030-01-20":        "2030-01-20T00:00:00Z 2030-01-21T00:00:00Z",
		"to=2030-01-20":                        "2030-01-20T00:00:00Z 2030-01-21T00:00:00Z",
		"from=2031-01-01":                      "2031-01-01T00:00:00Z 2031-01-01T00:01:00Z",
		"from=2030-01-01&to=9999-12-31T23:59Z": "2030-01-01T00:00:00Z 2200-01-01T00:00:00Z",
	} {
		r, err := parse(t, query)
		if got := r.From.Format(time.RFC3339) + " " + r.To.Format(time.RFC3339); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", query, got, err, want)
		}
	}
}

func TestBadParameters(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"from=yesterday":                "from must be a time",
		"from=--5m":                     "from must be a time",
		"from=-0":                       "from must be a time",
		"from=2030":                     "from must be a time",
		"from=20300131":                 "from must be a time",
		"from=1896000000000":            "from must be a time",
		"from=2030-02-30":               "from must be a time",
		"from=3M":                       "from must be a time", // not months, and not minutes either
		"to=2030-01-31T25:00:00Z":       "to must be a time",
		"from=2030-01-20&to=2030-01-10": "must be before to",
		"room=a/b":                      "room must be",
		"by=identity":                   "by must be",
		"format=xml":                    "format must be",
		"limit=0":                       "limit must be",
		"limit=12001":                   "limit must be",
	} {
		_, err := parse(t, query)
		if p, ok := errors.AsType[*problem.Error](err); !ok || p.Type != "query-malformed" || !strings.Contains(p.Detail, want) {
			t.Errorf("%s: got %v, want query-malformed with %q", query, err, want)
		}
	}
}

func FuzzParseRange(f *testing.F) {
	f.Add("2030-01-31T12:00:00 05:30", "now")
	f.Add("7d", "9999-12-31")
	f.Fuzz(func(t *testing.T, fromText, toText string) {
		from, to, err := parseRange(fromText, toText, testNow)
		if err == nil && (!from.Before(to) || from.Unix() < 0 || from.After(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))) {
			t.Errorf("got %v to %v", from, to)
		}
	})
}
