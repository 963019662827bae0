package room

import "testing"

func TestMixCountsForWhoeverChangedIt(t *testing.T) {
	var taller mixChange
	taller.Height.Set, taller.Height.Value = true, 1080
	created := mixChange{}.apply(nil, "ann")
	repeated, changed := mixChange{}.apply(created, "bob"), taller.apply(created, "bob")
	if created.Holder != "ann" || repeated.Holder != "ann" || changed.Holder != "bob" {
		t.Errorf("got the holders %q, %q and %q, want ann, ann and bob", created.Holder, repeated.Holder, changed.Holder)
	}
}
