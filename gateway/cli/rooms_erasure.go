package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// erasureDelay is the time that the user of a terminal has to cancel an erasure. A prompt would
// block the scripts that run these commands.
const erasureDelay = 5 * time.Second

// erasure is the video that a command is about to erase.
type erasure struct {
	room    string
	before  time.Time // zero for all of it
	orphans bool      // the room's orphans instead of its DVR video
}

// announce says on stderr how much video an erasure removes, if any. On a terminal it then waits, and
// returns an error if the user cancels. An amount that is unknown does not stop the command.
func (c *roomsCmd) announce(ctx context.Context, e erasure, stderr io.Writer) error {
	var me struct{ Grants []string }
	text, err := c.call(ctx, http.MethodGet, "/v1/me?"+url.Values{"room": {e.room}}.Encode(), nil)
	if err != nil || decodeResponse(text, &me) != nil {
		return nil //nolint:nilerr // the command's own request reports the fault
	}
	load := c.storedTotals
	if !e.orphans && slices.Contains(me.Grants, "record") && slices.Contains(me.Grants, "subscribe") {
		load = c.storedRanges // exact, but other tokens do not see all of them
	}
	ranges, isComplete, err := load(ctx, e)
	if refused, ok := errors.AsType[*refusalError](err); ok && refused.code == http.StatusNotFound {
		return nil // the room has no DVR
	}
	amount, room := e.amountOf(ranges), printable.String(e.room)
	var notice string
	switch {
	case amount.Bytes > 0:
		qualifier := "about"
		if !isComplete {
			qualifier = "at least"
		}
		notice = fmt.Sprintf("asking the node to erase %s %s of the DVR video of room %s, from %s to %s\n", qualifier, byteSize(amount.Bytes), room, timestamp(amount.From), timestamp(amount.To))
	case err != nil || !isComplete:
		notice = fmt.Sprintf("this may erase DVR video of room %s; the amount needs a response from every node, and the grants record and subscribe, or admin\n", room)
	default:
		return nil
	}
	_, _ = io.WriteString(stderr, notice) // a lost notice must not fail the command
	if !isTerminal(os.Stderr) {
		return nil
	}
	return offerCancel(ctx, stderr)
}

// offerCancel waits for erasureDelay, and returns an error if ctx is done first.
func offerCancel(ctx context.Context, stderr io.Writer) error {
	_, _ = fmt.Fprintf(stderr, "Press Ctrl-C within %v to cancel.\n", erasureDelay)
	if retry.Sleep(ctx, erasureDelay) != nil {
		return &statusError{statusNotRun, errors.New("interrupted, so nothing was changed")}
	}
	return nil
}

// amountOf sums the erased parts of ranges, which are sorted. It assumes a constant bitrate within a range.
func (e erasure) amountOf(ranges []storedAmount) (sum storedAmount) {
	for _, r := range ranges {
		if !e.before.IsZero() && r.To.After(e.before) {
			if !r.From.Before(e.before) {
				break
			}
			share := e.before.Sub(r.From).Seconds() / r.To.Sub(r.From).Seconds()
			r.Bytes, r.To = int64(share*float64(r.Bytes)), e.before
		}
		sum = storedAmount{sum.Bytes + r.Bytes, ranges[0].From, r.To}
	}
	return sum
}

// storedRanges returns the continuous ranges of a room's DVR video, and whether all nodes responded.
func (c *roomsCmd) storedRanges(ctx context.Context, e erasure) (ranges []storedAmount, isComplete bool, err error) {
	return fetchAll[storedAmount](ctx, &c.apiClient, roomArg{e.room}.path("dvr"))
}

// storedTotals is like storedRanges, but returns a single range from the storage report.
func (c *roomsCmd) storedTotals(ctx context.Context, e erasure) (ranges []storedAmount, isComplete bool, err error) {
	rooms, isComplete, err := fetchAll[roomStorage](ctx, &c.apiClient, "/v1/storage")
	for _, r := range rooms {
		if r.Room == e.room && e.orphans {
			ranges = append(ranges, r.Orphans)
		} else if r.Room == e.room {
			ranges = append(ranges, r.DVR)
		}
	}
	return ranges, isComplete, err
}

// fetchAll returns the items of a list, and whether all nodes responded.
func fetchAll[T any](ctx context.Context, a *apiClient, path string) (items []T, isComplete bool, err error) {
	list, err := a.fetchList(ctx, path, url.Values{}, pageFlags{})
	if err != nil {
		return nil, false, err
	}
	items = make([]T, len(list.Items))
	for i, text := range list.Items {
		if err := decodeResponse(text, &items[i]); err != nil {
			return nil, false, err
		}
	}
	return items, len(list.Unreachable) == 0, nil
}
