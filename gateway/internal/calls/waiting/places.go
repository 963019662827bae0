package waiting

import "github.com/sluicemedia/sluice/internal/base/fairshare"

// findPlace reports whether a newcomer can be listed. At a limit, it displaces a person of the
// largest holder under that limit. neighbours are the room's entries from the newcomer's subnet.
// The caller holds ls.mu.
func (ls *Lists) findPlace(room string, newcomer fairshare.Holder, neighbours []*entry) bool {
	own := ls.rooms[room].entries
	switch {
	case len(neighbours) >= maxPerSubnet:
		return ls.displace(room, neighbours, &newcomer)
	case len(own) >= maxPerRoom:
		return ls.displace(room, own, &newcomer)
	case ls.total < maxTotal:
		return true
	}
	longest := room
	for name, l := range ls.rooms {
		if len(l.entries) > len(ls.rooms[longest].entries) {
			longest = name
		}
	}
	if entries := ls.rooms[longest].entries; len(entries) > len(own)+1 {
		return ls.displace(longest, entries, nil)
	}
	return ls.displace(room, own, &newcomer)
}

// displace removes the newest entry of the holder with the largest share, if that exceeds the
// share of the newcomer, which is nil if it waits in another room.
func (ls *Lists) displace(room string, entries []*entry, newcomer *fairshare.Holder) bool {
	var shares fairshare.Shares
	for _, e := range entries {
		shares.Add(e.Holder)
	}
	var least int
	if newcomer != nil {
		shares.Add(*newcomer)
		least = shares.Of(*newcomer) + 1
	}
	var largest *entry
	for _, e := range entries {
		if share := shares.Of(e.Holder); share >= least && e.decision != Admitted {
			largest, least = e, share
		}
	}
	if largest == nil {
		return false
	}
	largest.displaced = true
	largest.stopExpiry()
	broadcast(&largest.wake)
	ls.remove(room, largest)
	return true
}
