package room

import (
	"context"

	"github.com/sluicemedia/sluice/cluster"
)

// withGuests returns r with its guests set. If it has none, they keep the grants that they had before
// the change.
func (s *Service) withGuests(r, before cluster.Room) cluster.Room {
	if len(r.Guests) > 0 {
		return r
	}
	for _, grant := range s.guestGrants(before) {
		r.Guests = append(r.Guests, string(grant))
	}
	return r
}

// StoreGuests stores the guests of a room that has none. Call it before adding or deleting a stream key
// or a source, which would otherwise change their grants; see access.Authority.GuestGrants.
func (s *Service) StoreGuests(ctx context.Context, name string) error {
	r, registered := s.node.Registry.Room(name)
	if !registered || len(r.Guests) > 0 {
		return nil
	}
	_, err := s.write(ctx, name, edit{storesGuests: true}, anyRevision{})
	return err
}

// anyRevision is the Precondition of an unconditional write.
type anyRevision struct{}

func (anyRevision) Check(uint64) error { return nil }
func (anyRevision) Exact() bool        { return false }
