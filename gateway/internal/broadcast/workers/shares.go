package workers

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

var (
	// errDisplaced ends a job or a reservation that gives way.
	errDisplaced = fmt.Errorf("%w: it was needed for a room or tenant that has fewer jobs", ErrNoCapacity)
	// errCanDisplace refuses a claim for which others would give way if it insisted.
	errCanDisplace = fmt.Errorf("%w: all of it is in use", ErrNoCapacity)
)

// claimant says for whom capacity is wanted.
type claimant struct {
	holder fairshare.Holder // from holderOf
	room   string
	// insists is set if no node has free capacity, so that larger holders must give way.
	insists bool
}

// holderOf returns a holder that may be sent to other nodes. Moderators get no advantage, because
// every tenant is one. The room stands in for a caller that is unknown.
func holderOf(h fairshare.Holder, room string) fairshare.Holder {
	if h == (fairshare.Holder{}) {
		h.Credential, h.Identity = "\x00"+room, "\x00"+room
	}
	digest := func(s string) string {
		sum := sha256.Sum256([]byte(s))
		return hex.EncodeToString(sum[:8])
	}
	return fairshare.Holder{Subnet: h.WithSubnet().Subnet, Credential: digest(h.Credential), Identity: digest(h.Identity)}
}

// A claimant travels in headers.
const (
	holderHeader  = "Sluice-Holder" // CREDENTIAL/IDENTITY/SUBNET
	insistsHeader = "Sluice-Insists"
)

func (c claimant) addTo(h http.Header) {
	h.Set(holderHeader, c.holder.Credential+"/"+c.holder.Identity+"/"+c.holder.Subnet.String())
	if c.insists {
		h.Set(insistsHeader, "true")
	}
}

// readClaimant returns the claimant of a request.
func readClaimant(h http.Header, room string) claimant {
	credential, rest, _ := strings.Cut(h.Get(holderHeader), "/")
	identity, address, _ := strings.Cut(rest, "/")
	subnet, _ := netip.ParseAddr(address) // all invalid ones count as one
	return claimant{fairshare.Holder{Subnet: subnet, Credential: credential, Identity: identity}, room, h.Get(insistsHeader) != ""}
}

// shares counts capacity by caller and by room.
type shares struct {
	callers fairshare.Shares
	rooms   map[string]int
}

func (s *shares) add(c claimant, weight int) {
	s.callers.AddWeight(c.holder, weight)
	s.rooms[c.room] += weight
}

func (s *shares) of(c claimant) int { return s.callers.Of(c.holder) + 2*s.rooms[c.room] }

// weight returns what a hold counts as: a slot, or thousandths of a core and of a hardware encoder.
func (c *capacity) weight(h *hold) int {
	switch {
	case c.slots <= 0:
		return 1 + int(1000*(h.cost.Cores+h.cost.Device))
	case h.key == jobKey{}:
		return 0
	}
	return 1
}

// yielding returns the holds that give way so that a new one fits, or nil if too few do. The
// largest holder loses its newest, while it has more than the newcomer both without the two and
// with them. No caller loses its only hold, and no two displace each other in turns. The caller holds mu.
func (c *capacity) yielding(newcomer *hold) (displaced []*hold) {
	s := shares{rooms: map[string]int{}}
	var candidates []*hold // one for a job and its replacement, newest first
	for _, h := range slices.Backward(c.holds) {
		if c.weight(h) > 0 && !slices.ContainsFunc(candidates, h.isSameJob) && !h.isSameJob(newcomer) {
			s.add(h.claimant, c.weight(h))
			candidates = append(candidates, h)
		}
	}
	for free := c.freeFor(newcomer); len(candidates) > 0; {
		largest := slices.MaxFunc(candidates, func(a, b *hold) int { return s.of(a.claimant) - s.of(b.claimant) })
		candidates = slices.DeleteFunc(candidates, func(h *hold) bool { return h == largest })
		if !c.givesWay(&s, largest, newcomer) {
			continue
		}
		s.add(largest.claimant, -c.weight(largest))
		for _, h := range c.holds {
			if h == largest || h.isSameJob(largest) {
				displaced = append(displaced, h)
				free.refund(h)
			}
		}
		if c.fits(newcomer, free) == nil {
			return displaced
		}
	}
	return nil
}

// givesWay reports whether old may be displaced for the newcomer. It leaves s as it was.
func (c *capacity) givesWay(s *shares, old, newcomer *hold) bool {
	before := s.of(old.claimant)
	s.add(old.claimant, -c.weight(old))
	keepsMore := s.of(old.claimant) > s.of(newcomer.claimant)
	s.add(newcomer.claimant, c.weight(newcomer))
	hadMore := before > s.of(newcomer.claimant)
	s.add(newcomer.claimant, -c.weight(newcomer))
	s.add(old.claimant, c.weight(old))
	return keepsMore && hadMore
}

// claim is a request for capacity.
type claim struct {
	claimant
	key  jobKey
	cost encoder.Cost
	// displace ends the work when its capacity has been given to another. It must not wait.
	displace func(cause error)
}
