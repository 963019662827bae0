package mix

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestSourcesAndTheirOrder(t *testing.T) {
	offers := []sfu.Offer{
		{Publication: "a", Session: "n1.x", Since: time.Unix(3, 0)},
		{Publication: "b", Session: "n1.y", Since: time.Unix(1, 0)},
		{Publication: "c", Session: "n1.z", Since: time.Unix(2, 0)},
		{Publication: "mix", Session: "n1" + sessionMark + "x"},
		{Publication: "renamed", Session: "n2" + sessionMark + "x"},
	}
	for sources, want := range map[string]string{"": "b c a", "c absent a renamed": "c a"} {
		var got []string
		for _, o := range liveSources(&cluster.Mix{Name: "mix", Sources: strings.Fields(sources)}, slices.Clone(offers)) {
			got = append(got, o.Publication)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("sources %q: got %v, want %s", sources, got, want)
		}
	}
}

func TestTenthSourceIsReported(t *testing.T) {
	live := make([]sfu.Offer, maxSources+1)
	for i := range live {
		live[i].Publication = fmt.Sprint(i)
	}
	got := (&mixer{cfg: &Config{}}).describe(&cluster.Mix{}, live).Sources
	if got[maxSources].Video.Reason != ReasonTooManySources || got[maxSources-1].Video.Reason != "" {
		t.Errorf("got %+v, want only the last refused", got)
	}
}

func TestPaceSkipsToThePresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock()
		var got []int64
		err := c.pace(t.Context(), 10, 2, func(n int64) error {
			got = append(got, n-600)
			time.Sleep(map[int64]time.Duration{602: 250 * time.Millisecond, 605: time.Second}[n])
			if len(got) == 7 {
				return io.EOF
			}
			return nil
		})
		if want := []int64{1, 2, 3, 4, 5, 15, 16}; !errors.Is(err, io.EOF) || !slices.Equal(got, want) {
			t.Errorf("got steps %v, %v, want %v", got, err, want)
		}
	})
}

func TestMixOutlastsItsOwnership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owns := true
		m := &mixer{output: &output{}, cfg: &Config{
			Owns:     func(string) bool { return owns },
			Settings: func(string) (cluster.Room, bool) { return cluster.Room{Mix: &cluster.Mix{}}, true },
		}}
		m.settings()
		owns = false
		during := m.settings()
		time.Sleep(handoverTime + time.Second)
		if during == nil || m.settings() != nil {
			t.Errorf("got %v right after a move and %v later, want settings and then none", during, m.settings())
		}
	})
}

func TestClockLastsForYears(t *testing.T) {
	const long = 10*365*24*time.Hour + 20*time.Millisecond
	if got := rtptime.Duration(rtptime.Ticks(long, videoRate), videoRate); got != long {
		t.Errorf("got %v, want %v", got, long)
	}
}

func FuzzReadListed(f *testing.F) {
	f.Add("#tb 0: 1/48000\n0,    2880000,    2880000,      960,     3840, 0x00000000\n")
	f.Add("0, -1, -1, 1, 99999999, 0x0, F=0x0\n")
	f.Fuzz(func(t *testing.T, text string) {
		pts, size, err := readListed(bufio.NewScanner(strings.NewReader(text)))
		if err == nil && (rtptime.Duration(pts, 1000) < 0 || size < 0 || size > maxAudioFrame) {
			t.Errorf("got time %d and size %d", pts, size)
		}
	})
}
