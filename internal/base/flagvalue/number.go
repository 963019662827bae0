package flagvalue

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const space = `[\s\p{Zs}]*`

var (
	groupedInteger = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+$`)

	durationPart = regexp.MustCompile(`^(\d+(?:\.\d+)?)` + space + `(\pL+)` + space)
	sizeUnit     = regexp.MustCompile(`(?i)` + space + `(?:([kmgt])(ib?|b|)|b)$`)

	// durationUnits has no month or year, whose lengths vary.
	durationUnits = map[string]time.Duration{
		"ms": time.Millisecond, "millisecond": time.Millisecond,
		"s": time.Second, "sec": time.Second, "second": time.Second,
		"m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hour": time.Hour,
		"d": 24 * time.Hour, "day": 24 * time.Hour,
		"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
)

// integer removes thousands separators.
func integer(value string) (string, error) {
	digits := value
	if groupedInteger.MatchString(value) {
		digits = strings.ReplaceAll(value, ",", "")
	}
	if _, err := strconv.ParseInt(digits, 0, 0); err != nil {
		return "", fmt.Errorf("%q is not a whole number such as 5000", value)
	}
	return digits, nil
}

// ErrTooLong is the error of Duration for about 146 years or more.
var ErrTooLong = errors.New("too long a duration")

// Duration is [time.ParseDuration] with days and weeks, units as words and in
// any case, and spaces: "7d", "1 hour 30 minutes".
func Duration(value string) (time.Duration, error) {
	if d, err := time.ParseDuration(value); err == nil {
		return d, nil
	}
	var total time.Duration
	for rest := value; ; {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			break
		}
		if m[2] == "M" {
			return 0, fmt.Errorf("%q is an ambiguous duration: write m for minutes, or 30d for a month", value)
		}
		name := strings.ToLower(m[2])
		if len(name) > 2 {
			name = strings.TrimSuffix(name, "s")
		}
		n, err := strconv.ParseFloat(m[1], 64)
		unit, known := durationUnits[name]
		if err != nil || !known {
			break
		}
		part := math.Round(n * float64(unit))
		if part+float64(total) > 1<<62 {
			return 0, fmt.Errorf("%q is %w", value, ErrTooLong)
		}
		total += time.Duration(part)
		rest = rest[len(m[0]):]
		if rest == "" {
			return total, nil
		}
	}
	return 0, fmt.Errorf("%q is not a duration: want a number with a unit, such as 30s, 5m, 12h or 7d", value)
}

// Size parses a number of bytes with a unit in any case. KB, MB, GB and TB are
// decimal; K, Ki and KiB and their larger forms are binary. Only 0 needs no
// unit, because a bare 500 rarely means bytes.
func Size(value string) (int64, error) {
	number, unit := value, 0.0
	if m := sizeUnit.FindStringSubmatch(value); m != nil {
		number, unit = strings.TrimSuffix(value, m[0]), 1
		if m[1] != "" {
			base := 1024.0
			if strings.EqualFold(m[2], "b") {
				base = 1000
			}
			unit = math.Pow(base, float64(1+strings.Index("kmgt", strings.ToLower(m[1]))))
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || unit == 0 && n != 0 || math.IsNaN(n) || n < 0 || n*unit > 1<<62 {
		return 0, fmt.Errorf("%q is not a size: want a number with a unit, such as 500MiB or 2GB", value)
	}
	return int64(n * unit), nil
}
