package room

import (
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestMixCountsForWhoeverChangedIt(t *testing.T) {
	var taller mixChange
	taller.Height.Set, taller.Height.Value = true, 1080
	created := mixChange{}.apply(nil, "ann")
	repeated, changed := mixChange{}.apply(created, "bob"), taller.apply(created, "bob")
	if created.Holder != "ann" || repeated.Holder != "ann" || changed.Holder != "bob" {
		t.Errorf("got the holders %q, %q and %q, want ann, ann and bob", created.Holder, repeated.Holder, changed.Holder)
	}
}

func TestMixIsStoredDuringAnUpgrade(t *testing.T) {
	stored, err := writeRoom(cluster.Room{Mix: &cluster.Mix{Name: "mix", Holder: "ann"}}, func(r cluster.Room) (cluster.Room, error) {
		if r.Mix.Holder != "" {
			return cluster.Room{}, cluster.ErrUpgrade
		}
		return r, nil
	})
	if err != nil || stored.Mix.Name != "mix" {
		t.Errorf("got %+v, %v, want the mix", stored.Mix, err)
	}
}
