package remote

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

func TestPlacesGoToTheSmallestShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ps places
		var granted, displaced []string
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ask := func(name, creator, room string, failures int) *place {
			p := &place{holder: fairshare.Holder{Credential: creator, Identity: room}, failures: failures}
			p.displace = func() { displaced = append(displaced, name) }
			go func() {
				if ps.take(ctx, p, func() {}) == nil {
					granted = append(granted, name)
				}
			}()
			synctest.Wait()
			return p
		}
		ask("other", "ann", "yard", 0)
		ask("oldest", "eve", "a", 0)
		var held []*place
		for range maxPlaces - 2 {
			held = append(held, ask("", "eve", "a", 0))
		}
		granted = nil
		ask("failed", "eve", "a", 3)
		ask("new", "eve", "a", 0)
		ask("other creator", "ann", "yard", 3)
		ask("other room", "eve", "b", 0)
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, p := range held[:3] {
			ps.release(p)
			synctest.Wait()
		}
		if want := []string{"other room", "other creator", "new", "failed"}; !slices.Equal(granted, want) || !slices.Equal(displaced, []string{"oldest"}) {
			t.Errorf("got places for %q at the cost of %q, want %q and the oldest", granted, displaced, want)
		}
	})
}
