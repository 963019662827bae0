package main

import (
	"fmt"
	"html"
	"strings"
)

// The layout of the plot, in pixels.
const (
	plotWidth = 760
	plotLeft  = 350 // where the bars begin
	plotUnit  = 300 // the length of a ratio of 1
	plotTop   = 34
	plotRow   = 26
	// maxPlotted is the ratio at which bars are cut off.
	maxPlotted = 1.2
)

// plot returns an SVG image with a bar for each ratio that has an upper limit. A line across
// a bar's end spans the rounds.
func plot(rows []row) string {
	var b strings.Builder
	x := func(ratio float64) float64 { return plotLeft + plotUnit*min(ratio, maxPlotted) }
	y := plotTop
	for _, r := range rows {
		if r.Ratio == 0 || !strings.HasPrefix(r.Bar, "≤") || !strings.HasSuffix(r.Bar, "x") {
			continue
		}
		label := html.EscapeString(fmt.Sprintf("%s: %s, against %s", r.Scenario, r.What, r.Against))
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n", plotLeft-8, y+13, label)
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.0f" height="18" fill="#5bb8ac"/>`+"\n", plotLeft, y, x(r.Ratio)-plotLeft)
		fmt.Fprintf(&b, `<path d="M%.0f %dH%.0f" stroke="#222"/>`+"\n", x(r.Lowest), y+9, x(r.Highest))
		fmt.Fprintf(&b, `<text x="%.0f" y="%d">%.2f</text>`+"\n", x(r.Highest)+6, y+13, r.Ratio)
		y += plotRow
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12" fill="#222">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%d" y="18">Sluice's cost as a share of the other side's</text>
<path d="M%.0f %dV%d" stroke="#888" stroke-dasharray="3"/><text x="%.0[4]f" y="18" text-anchor="middle">1</text>
%[7]s</svg>
`, plotWidth, y+6, plotLeft, x(1), plotTop-8, y, b.String())
}
