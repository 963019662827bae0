package waiting

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

func TestLargestHolderMakesWay(t *testing.T) {
	address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}) }
	for name, c := range map[string]struct {
		limit int
		place func(i int) (room string, from netip.Addr)
	}{
		"address": {maxPerSubnet, func(int) (string, netip.Addr) { return "demo", address(0) }},
		"room":    {maxPerRoom, func(i int) (string, netip.Addr) { return "demo", address(i + 1) }},
		"node":    {maxTotal, func(i int) (string, netip.Addr) { return fmt.Sprint(i / maxPerRoom), address(i + 1) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			ls := &Lists{}
			ctx, leave := context.WithCancel(t.Context())
			refused := make(chan error, 2*c.limit)
			abuse := func(first, count int) {
				for i := range count {
					room, from := c.place(i)
					go func() {
						p := Person{ID: fmt.Sprint(first + i), Holder: fairshare.Holder{Subnet: from, Credential: "password", Identity: "eve"}}
						if _, err := ls.Wait(ctx, room, p, from); err != nil {
							refused <- err
						}
					}()
				}
				synctest.Wait()
			}
			abuse(0, c.limit)
			ann := knock(ctx, ls, "demo", Person{ID: "ann", Holder: fairshare.Holder{Subnet: address(0), Credential: "password", Identity: "ann"}}, address(0))
			if len(ann) > 0 || len(refused) != 1 {
				t.Errorf("%s: got %d answers for the user and %d refusals for the abuser, want 0 and 1", name, len(ann), len(refused))
			}
			abuse(c.limit, 10)
			if people, _, _ := ls.Watch(ctx, "demo", ""); ls.total != c.limit || !slices.ContainsFunc(people, func(p Person) bool { return p.ID == "ann" }) {
				t.Errorf("%s: got %d people, want %d with the user among them", name, ls.total, c.limit)
			}
			leave()
			wantEmpty(t, ls)
		})
	}
}
