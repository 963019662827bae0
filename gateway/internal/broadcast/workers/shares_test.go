package workers

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// claimOf returns the claim for "CALLER ROOM PUBLICATION". Without a publication it is a reservation.
func claimOf(name string, cores float64, displace func(error)) claim {
	words := strings.Fields(name)
	c := claim{
		cost: encoder.Cost{Cores: cores}, displace: displace,
		claimant: claimant{fairshare.Holder{Credential: words[0], Identity: words[0]}, words[1], true},
	}
	if len(words) > 2 {
		c.key = jobKey{room: words[1], publication: words[2]}
	}
	return c
}

func TestWhoGivesWay(t *testing.T) {
	for name, tt := range map[string]struct {
		slots     int // 0: there are three cores
		held      []string
		newcomer  string
		cores     float64 // of the newcomer; the others have one
		displaced []string
	}{
		"a room with two":       {2, []string{"ann a 1", "ann a 2"}, "ann b 1", 1, []string{"ann a 2"}},
		"a caller in two rooms": {3, []string{"ann a 1", "ann b 1", "bob c 1"}, "eve d 1", 1, []string{"ann b 1"}},
		"a guest in one room":   {2, []string{"ann a 1", "ann a 2"}, "bob a 3", 1, []string{"ann a 2"}},
		"an even share":         {2, []string{"ann a 1", "bob b 1"}, "eve c 1", 1, nil},
		"not in turns":          {3, []string{"ann a 1", "ann a 2", "bob b 1"}, "bob b 2", 1, nil},
		"not for itself":        {2, []string{"ann a 1", "ann a 2"}, "ann a 3", 1, nil},
		"a job being replaced":  {2, []string{"ann a 1", "ann a 1"}, "bob b 1", 1, nil},
		"by cost":               {0, []string{"ann a 1", "ann a 2", "ann a 3"}, "bob b 1", 1.5, []string{"ann a 3", "ann a 2"}},
		"not for a larger one":  {0, []string{"ann a 1", "ann a 2", "ann a 3"}, "bob b 1", 2.5, nil},
		"not its only job":      {0, []string{"ann a 1", "bob b 1", "eve c 1"}, "joe d 1", 0.1, nil},
		"a mix":                 {0, []string{"ann a", "ann a", "ann a"}, "bob b 1", 1, []string{"ann a"}},
	} {
		c := &capacity{slots: tt.slots, load: func() load.Status { return load.Status{Cores: 4} }}
		var displaced []string
		for _, held := range tt.held {
			if _, err := c.hold(claimOf(held, 1, func(error) { displaced = append(displaced, held) })); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		newcomer := claimOf(tt.newcomer, tt.cores, nil)
		newcomer.insists = false
		if _, err := c.hold(newcomer); errors.Is(err, errCanDisplace) != (tt.displaced != nil) || displaced != nil {
			t.Errorf("%s: got %v and %q displaced before the newcomer insisted", name, err, displaced)
		}
		newcomer.insists = true
		if _, err := c.hold(newcomer); err == nil != (tt.displaced != nil) || !slices.Equal(displaced, tt.displaced) {
			t.Errorf("%s: got %v and %q displaced, want %q", name, err, displaced, tt.displaced)
		}
	}
}

func TestClaimantReachesTheWorker(t *testing.T) {
	for _, h := range []fairshare.Holder{{}, {Subnet: netip.MustParseAddr("2001:db8::"), Credential: "\x00a/password", Identity: "ann"}} {
		want, header := claimant{holderOf(h, "a"), "a", h.Identity != ""}, http.Header{}
		want.addTo(header)
		if got := readClaimant(header, "a"); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
