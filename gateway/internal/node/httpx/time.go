package httpx

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// Times are clamped to this range, in which they can be rounded and subtracted.
var earliest, latest = time.Unix(0, 0).UTC(), time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

var (
	// timestamp matches a date and a time, with optional seconds and offset. A space before
	// the offset is a plus sign that the client did not escape.
	timestamp = regexp.MustCompile(`(?i)^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(?:Z|([-+ ])(\d\d):?(\d\d)?)?$`)
	age       = regexp.MustCompile(`^(?:now-|-)?([\d.].{0,62}\pL)$`) // a duration, without a sign
	unixTime  = regexp.MustCompile(`^(0|\d{9,11})$`)                 // not a year, a date without hyphens, or milliseconds
)

// ParseTime returns the time in the query parameter with a name, in UTC, which is also the default
// zone. A date stands for its start plus afterDate. The error is a problem.
func ParseTime(name, text string, now time.Time, afterDate time.Duration) (time.Time, error) {
	t, err := time.Parse(time.DateOnly, text)
	t = t.Add(afterDate)
	if m := timestamp.FindStringSubmatch(text); m != nil {
		sign := cmp.Or(strings.TrimSpace(m[4]), "+")
		t, err = time.Parse(time.RFC3339, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+sign+cmp.Or(m[5], "00")+":"+cmp.Or(m[6], "00"))
	} else if m := age.FindStringSubmatch(text); m != nil {
		var d time.Duration
		d, err = flagvalue.Duration(m[1])
		if errors.Is(err, flagvalue.ErrTooLong) {
			return earliest, nil
		}
		t = now.Truncate(time.Second).Add(-d)
	} else if unixTime.MatchString(text) {
		var seconds int64
		seconds, err = strconv.ParseInt(text, 10, 64)
		t = time.Unix(seconds, 0)
	} else if text == "now" {
		t, err = now, nil
	}
	if err != nil {
		return t, problem.Newf("query-malformed", "%s must be a time such as 2030-01-31T18:00:00Z, a date such as 2030-01-31, Unix seconds, or an age such as 90m, 24h or 7d.", name)
	}
	return ClampTime(t), nil
}

// LacksZone reports whether text is a date or a time for which ParseTime assumes UTC.
func LacksZone(text string) bool {
	if m := timestamp.FindStringSubmatch(text); m != nil {
		return m[4] == "" && !strings.ContainsAny(text, "Zz")
	}
	_, err := time.Parse(time.DateOnly, text)
	return err == nil
}

// ClampTime returns the nearest time from 1970 to 2200, in UTC.
func ClampTime(t time.Time) time.Time {
	switch {
	case t.Before(earliest):
		return earliest
	case t.After(latest):
		return latest
	}
	return t.UTC()
}
