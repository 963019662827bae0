package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// analyticsCmd holds the flags of `sluice analytics`. The node validates their values.
type analyticsCmd struct {
	apiClient `embed:""`

	From  string `placeholder:"TIME" env:"-" help:"Start of the range: a time such as 2030-01-31T18:00:00+01:00, a date in UTC, or an age such as 7d. By default, 24 hours before its end."`
	To    string `placeholder:"TIME" env:"-" help:"End of the range. A date includes that day. By default, now."`
	Room  string `placeholder:"NAME" env:"-" help:"Count only this room."`
	By    string `default:"room" enum:"room,node,region,country,client,device,protocol,minute,hour,day" env:"-" help:"What each row stands for."`
	Limit int    `placeholder:"N" env:"-" help:"Print at most N rows, up to 12000. The totals still cover all."`
	CSV   bool   `name:"csv" env:"-" help:"Print all figures as CSV, without the totals."`
}

// figuresView is the part of a summary's figures that the table shows.
type figuresView struct {
	Key        string  `json:"key"`
	Publishers int64   `json:"publisher_sessions"`
	Viewers    int64   `json:"viewer_sessions"`
	Peak       int64   `json:"peak_viewers"`
	Minutes    float64 `json:"minutes_watched"`
	Start      struct {
		P50 *float64 `json:"p50"`
	} `json:"start_ms"`
	FreezeRatio *float64 `json:"freeze_ratio"`
	Drops       int64    `json:"drops"`
}

func (f figuresView) cells(key string) []string {
	var start, frozen string
	if f.Start.P50 != nil {
		start = fmt.Sprintf("%.0fms", *f.Start.P50)
	}
	if f.FreezeRatio != nil {
		frozen = fmt.Sprintf("%.2f%%", *f.FreezeRatio*100)
	}
	return []string{key, fmt.Sprint(f.Publishers), fmt.Sprint(f.Viewers), fmt.Sprint(f.Peak), fmt.Sprintf("%.1f", f.Minutes), start, frozen, fmt.Sprint(f.Drops)}
}

type summaryView struct {
	From, To    time.Time
	Unreachable []string
	Truncated   bool
	Totals      figuresView
	Items       []figuresView
}

func (c *analyticsCmd) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.CSV && c.JSON {
		return &statusError{statusNotRun, errors.New("--csv and --json cannot be used together")}
	}
	query := url.Values{"from": {c.From}, "to": {c.To}, "room": {c.Room}, "by": {c.By}}
	if c.Limit != 0 {
		query.Set("limit", strconv.Itoa(c.Limit))
	}
	if c.CSV {
		query.Set("format", "csv")
	}
	text, header, err := c.exchange(ctx, http.MethodGet, "/v1/analytics/summary?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	var summary summaryView
	if c.CSV && strings.HasPrefix(header.Get("Content-Type"), "text/csv") {
		summary.Unreachable, summary.Truncated = header.Values("Sluice-Unreachable"), header.Get("Sluice-Truncated") != ""
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) // stdout escapes carriage returns
	} else if err := decodeResponse(text, &summary); err != nil {
		return err
	}
	if c.CSV || c.JSON {
		_, err = stdout.Write(text)
	} else {
		err = c.writeSummary(stdout, &summary)
	}
	if from, to, ok := strings.Cut(header.Get("Sluice-Range"), "/"); ok && err == nil { // CSV has no place for it
		_, err = fmt.Fprintf(stderr, "From %s to %s\n", from, to)
	}
	if err == nil && summary.Truncated && !c.JSON {
		_, err = io.WriteString(stderr, "There are more rows: raise --limit or shorten the range.\n")
	}
	if err == nil && len(summary.Unreachable) > 0 {
		return fmt.Errorf("the figures may be incomplete, because these nodes did not respond: %s", printable.String(strings.Join(summary.Unreachable, ", ")))
	}
	return err
}

func (c *analyticsCmd) writeSummary(stdout io.Writer, s *summaryView) error {
	rows := [][]string{{strings.ToUpper(c.By), "PUBLISHERS", "VIEWERS", "PEAK", "MINUTES", "START", "FROZEN", "DROPS"}}
	for _, item := range s.Items {
		rows = append(rows, item.cells(item.Key))
	}
	if _, err := fmt.Fprintf(stdout, "From %s to %s\n", timestamp(s.From), timestamp(s.To)); err != nil {
		return err
	}
	return writeTable(stdout, append(rows, s.Totals.cells("(total)")))
}
