package flagvalue

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// linkRate excludes MB, MB/s and MBps, which mean bytes.
var linkRate = regexp.MustCompile(`^([\d.]+)` + space + `([kKmMgG]?)(?:(?i:bits?(?:/s)?)|bps|b/s)?$`)

// LinkRate parses bit/s such as 900Mbit, 2.5 Gbit/s, 100Mbps or 15M, up to 10 Tbit/s.
func LinkRate(text string) (int64, bool) {
	m := linkRate.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return 0, false
	}
	rate, err := strconv.ParseFloat(m[1], 64)
	rate *= map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9}[strings.ToLower(m[2])]
	return int64(math.Round(rate)), err == nil && rate <= 1e13
}
