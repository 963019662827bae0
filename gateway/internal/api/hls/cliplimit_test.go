package hls

import (
	"net/netip"
	"strconv"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// Each anonymous clip has an address and a room of its own.
func TestTenantWithManyRoomsSharesTheClips(t *testing.T) {
	const share = maxClips/2 - 1 // a lead of one, counting the newcomer, ends no download
	var limiter clipLimiter
	var clips, cancelled int
	take := func(tenant string) error {
		clips++
		holder := fairshare.Holder{Subnet: netip.AddrFrom4([4]byte{192, 0, 2, byte(clips)})}
		return limiter.take(&clipPlace{holder: holder, room: strconv.Itoa(clips), tenant: tenant, cancel: func() { cancelled++ }})
	}
	for _, step := range []struct {
		tenant string
		want   int
	}{{"acme", maxClips}, {"other", share}, {"acme", 0}} {
		admitted := 0
		for range 2 * maxClips {
			if take(step.tenant) == nil {
				admitted++
			}
		}
		if admitted != step.want {
			t.Errorf("%s: got %d clips, want %d", step.tenant, admitted, step.want)
		}
	}
	if cancelled != share {
		t.Errorf("got %d clips cancelled, want %d", cancelled, share)
	}
}
