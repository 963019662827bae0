package fairshare

import (
	"net/netip"
	"strconv"
	"testing"
)

func TestAnyKeyRevealsAHeavyHolder(t *testing.T) {
	distinct := func(i int) Holder {
		return Holder{Subnet: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), Credential: strconv.Itoa(i), Identity: strconv.Itoa(i)}
	}
	for key, share := range map[string]func(*Holder){
		"subnet":     func(h *Holder) { h.Subnet = distinct(0).Subnet },
		"credential": func(h *Holder) { h.Credential = "0" },
		"identity":   func(h *Holder) { h.Identity = "0" },
	} {
		var s Shares
		for i := range 3 {
			h := distinct(i)
			share(&h)
			s.Add(h)
		}
		s.Add(distinct(8))
		s.Add(distinct(9))
		if heavy, light, other := s.Of(distinct(0)), s.Of(distinct(8)), s.Of(distinct(9)); heavy <= light || light != other {
			t.Errorf("one %s: got the shares %d, %d and %d, want only the first to be larger", key, heavy, light, other)
		}
		moderator := distinct(9)
		moderator.Moderator = true
		if s.Of(moderator) >= s.Of(distinct(8)) {
			t.Error("a moderator does not win a tie")
		}
	}
}
