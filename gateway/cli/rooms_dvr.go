package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/base/printable"
)

// dvrCmd holds the subcommands of `sluice rooms dvr`. The node validates their times.
type dvrCmd struct {
	List struct {
		roomArg   `embed:""`
		pageFlags `embed:""`
	} `cmd:"" aliases:"ls" help:"List the continuous ranges of a room's DVR video."`
	Erase struct {
		roomArg `embed:""`
		To      *string `placeholder:"TIME" env:"-" help:"Erase what is older than this: a time such as 2030-01-31T18:00:00Z, Unix seconds, or an age such as 5m. A date means its start. Without a zone, it is local time or UTC, whichever is earlier. By default, and at most, now."`
	} `cmd:"" help:"Erase a room's DVR video, such as a rehearsal. Requires the record grant."`
	Adopt struct {
		roomArg `embed:""`
	} `cmd:"" help:"Bring back a room's orphaned DVR video, as after a restore. This turns dvr on and raises keep as needed, and the video plays only with the record grant. Requires the admin grant on all rooms."`
	EraseOrphans struct {
		roomArg `embed:""`
	} `cmd:"" help:"Erase the orphaned DVR video of a room, which need not exist. Requires the admin grant on all rooms."`
	Clip clipCmd `cmd:"" help:"Download a clip as MP4, and print its actual times."`
}

// runDVR runs the subcommand of dvrCmd that kong calls name.
func (c *roomsCmd) runDVR(ctx context.Context, name string, stdout, stderr io.Writer) error {
	switch name {
	case "dvr erase":
		return c.erase(ctx, stdout, stderr)
	case "dvr adopt":
		return c.changeOrphans(ctx, http.MethodPost, c.DVR.Adopt.path("dvr", "adopt"), "adopted", stdout)
	case "dvr erase-orphans":
		if err := c.announce(ctx, erasure{room: c.DVR.EraseOrphans.Room, orphans: true}, stderr); err != nil {
			return err
		}
		return c.changeOrphans(ctx, http.MethodDelete, c.DVR.EraseOrphans.path("dvr", "orphans"), "erased", stdout)
	case "dvr clip":
		return c.DVR.Clip.run(ctx, &c.apiClient, stdout)
	default:
		return listItems[spanView](ctx, c, c.DVR.List.path("dvr"), url.Values{}, c.DVR.List.pageFlags, stdout, stderr)
	}
}

func (c *roomsCmd) erase(ctx context.Context, stdout, stderr io.Writer) error {
	flags := c.DVR.Erase
	path, to := flags.path("dvr"), "now"
	if flags.To != nil {
		if *flags.To == "" { // an empty variable must not erase everything
			return &statusError{statusNotRun, errors.New("--to: the time is empty")}
		}
		to = earliestReading(*flags.To, time.Local)
		path += "?" + url.Values{"to": {to}}.Encode()
	}
	if at, err := httpx.ParseTime("to", to, time.Now(), 0); err == nil { // otherwise the node refuses it
		if err := c.announce(ctx, erasure{room: flags.Room, before: at}, stderr); err != nil {
			return err
		}
	}
	_, header, err := c.exchange(ctx, http.MethodDelete, path, nil)
	if err != nil {
		return err
	}
	if flags.To == nil {
		c.warnIfLive(ctx, flags.path(""), stderr)
	}
	to = header.Get("Sluice-Erased-To")
	return c.printStatus(stdout, "the DVR video of room %s was erased up to %s", printable.String(flags.Room), printable.String(to))
}

// warnIfLive says that an erasure may be incomplete, because the node reads a fast encoder's video only gradually.
func (c *roomsCmd) warnIfLive(ctx context.Context, roomPath string, stderr io.Writer) {
	var room struct{ Live bool }
	if text, err := c.call(ctx, http.MethodGet, strings.TrimSuffix(roomPath, "/"), nil); err == nil && json.Unmarshal(text, &room) == nil && room.Live {
		// A lost warning must not fail the command.
		_, _ = fmt.Fprintln(stderr, "warning: the room is live, and goes on storing, also what its encoder has sent ahead of time. To leave nothing, end the room and erase again.")
	}
}

// earliestReading resolves a date or a time without a zone to the earliest time that it can mean,
// in UTC or in the local zone. It returns other text unchanged, for the node to interpret.
func earliestReading(text string, local *time.Location) string {
	utc, err := httpx.ParseTime("to", text, time.Now(), 0)
	if err != nil || !httpx.LacksZone(text) {
		return text
	}
	readings := []time.Time{utc, time.Date(utc.Year(), utc.Month(), utc.Day(), utc.Hour(), utc.Minute(), utc.Second(), utc.Nanosecond(), local)}
	// When daylight saving time ends, an hour occurs twice, and time.Date may choose the second.
	_, previousOffset := utc.AddDate(0, 0, -1).In(local).Zone()
	first := utc.Add(-time.Duration(previousOffset) * time.Second)
	if _, offset := first.In(local).Zone(); offset == previousOffset {
		readings = append(readings, first)
	}
	return slices.MinFunc(readings, time.Time.Compare).UTC().Format(time.RFC3339Nano)
}

// spanView is a span of the API.
type spanView struct {
	From, To time.Time
	Open     bool
	Audience string
	Bytes    int64
}

func (spanView) header() []string { return []string{"FROM", "TO", "LENGTH", "OPEN", "AUDIENCE", "MIB"} }

func (s spanView) cells() []string {
	length := s.To.Sub(s.From).Round(time.Second)
	return []string{timestamp(s.From), timestamp(s.To), length.String(), yesNo(s.Open), s.Audience, fmt.Sprintf("%.1f", float64(s.Bytes)/(1<<20))}
}
