package cli

import (
	"context"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// awaitItems waits until a list has a number of items. It asks the API, because parsing a command
// line takes longer than the time between two polls.
func awaitItems(t *testing.T, n *gatewaytest.Node, path string, count int) {
	t.Helper()
	gatewaytest.Eventually(t, path+" has "+strconv.Itoa(count)+" items", func() bool {
		return len(fixture.Decode[struct{ Items []any }](t, fixture.AsNode(n).Do(t, "GET", path, nil, "")).Items) == count
	})
}

// startStoredShow returns the URL of a node whose room "show" has DVR video.
func startStoredShow(t *testing.T) string {
	t.Helper()
	n := gatewaytest.Start(t, fixture.WithDVR)
	url := n.URL()
	roomsOf(t, url)("create show --dvr 1h").expect(t, 0)
	gatewaytest.PublishClips(t, url+"/whip/show", gatewaytest.Way{}, fixture.HLSVideo(), fixture.HLSAudio())
	awaitItems(t, n, "/v1/rooms/show/dvr", 1)
	return url
}

func TestErasureCanBeCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), erasureDelay-time.Millisecond)
		defer cancel()
		if err := offerCancel(ctx, io.Discard); err == nil || !strings.Contains(err.Error(), "nothing was changed") {
			t.Errorf("got %v, want an error that ends the command", err)
		}
	})
}

func TestErasedAmount(t *testing.T) {
	t.Parallel()
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	ranges := []storedAmount{{1000, at(10), at(20)}, {4000, at(100), at(110)}}
	for before, want := range map[time.Time]storedAmount{
		{}:      {5000, at(10), at(110)},
		at(10):  {},
		at(50):  {1000, at(10), at(20)},
		at(105): {3000, at(10), at(105)},
	} {
		if got := (erasure{before: before}).amountOf(ranges); got != want {
			t.Errorf("before %v: got %+v, want %+v", before, got, want)
		}
	}
}

func TestEarliestReading(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ zone, text, want string }{
		{"Europe/Berlin", "2026-12-31 11:30", "2026-12-31T10:30:00Z"},
		{"Europe/Berlin", "2026-12-31", "2026-12-30T23:00:00Z"},
		{"Europe/Berlin", "2026-10-25 02:30", "2026-10-25T00:30:00Z"}, // occurs twice
		{"Europe/Berlin", "2026-10-25 12:00", "2026-10-25T11:00:00Z"},
		{"America/New_York", "2026-12-31 11:30", "2026-12-31T11:30:00Z"},
		{"America/New_York", "2026-12-31", "2026-12-31T00:00:00Z"},
		{"Europe/Berlin", "2026-12-31T11:30z", "2026-12-31T11:30z"},
		{"Europe/Berlin", "2026-12-31T11:30-03", "2026-12-31T11:30-03"},
		{"Europe/Berlin", "7d", "7d"},
	} {
		zone, err := time.LoadLocation(tc.zone)
		if err != nil {
			t.Fatal(err)
		}
		if got := earliestReading(tc.text, zone); got != tc.want {
			t.Errorf("%s in %s: got %s, want %s", tc.text, tc.zone, got, tc.want)
		}
	}
}
