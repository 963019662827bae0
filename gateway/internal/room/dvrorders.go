package room

import (
	"context"
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

// Author is the caller of a change that concerns a room's DVR video.
type Author struct {
	Identity string
	Subnet   netip.Addr
}

// Orphans is the stored video of a room's name that the room does not explain.
type Orphans struct {
	Series []dvrseries.Earlier // those that the room does not have
	// BeyondKeep reports that the room's keep hides video that was written with a longer one.
	BeyondKeep bool
	Keep       int // the longest with which any of it was written, in seconds
}

// ErasePast erases what a room has stored before a time. It does nothing in a room without dvr.
func (s *Service) ErasePast(ctx context.Context, by Author, name string, before time.Time, pre Precondition) error {
	_, err := s.write(ctx, name, edit{change: Change{Author: by}, video: dvrseries.Intent{EraseBefore: before}}, pre)
	return err
}

// AdoptOrphans makes orphans a part of a room's video. So that all of them play, it turns on hls and
// dvr, and raises keep.
func (s *Service) AdoptOrphans(ctx context.Context, by Author, name string, orphans Orphans, pre Precondition) (cluster.Room, error) {
	e := edit{video: dvrseries.Intent{Adopt: orphans.Series, AdoptBeyondKeep: orphans.BeyondKeep}, minKeep: min(max(orphans.Keep, minKeep), maxKeep)}
	e.change.HLS.Set, e.change.HLS.Value = true, true
	r, err := s.write(ctx, name, e, pre)
	if err == nil {
		s.log.Info("orphaned DVR video was adopted", "room", name, "keep", r.DVR.Keep, "by", by.Identity, "address", by.Subnet)
	}
	return r, err
}

// EraseOrphans erases the orphans of a room, which need not exist.
func (s *Service) EraseOrphans(ctx context.Context, by Author, name string, orphans Orphans, pre Precondition) error {
	current, _ := s.node.Registry.Room(name)
	if err := pre.Check(current.Revision); err != nil {
		return err
	}
	s.logDeletion(by, name, "erase orphans") // first, because a part may be erased despite an error
	for _, orphan := range orphans.Series {
		if err := dvrseries.EraseOrphan(ctx, s.node.Registry, dvrseries.ID{Room: name, Started: orphan.Started}, orphan.Until); err != nil {
			return err
		}
	}
	if !orphans.BeyondKeep {
		return nil
	}
	_, err := s.write(ctx, name, edit{video: dvrseries.Intent{EraseBeyondKeep: true}}, pre)
	return err
}

// logOrder logs a change if it deletes video. after is nil for a deleted room.
func (s *Service) logOrder(before cluster.Room, after *cluster.Room, e edit) {
	switch by, name := e.change.Author, before.Name; {
	case before.DVR == nil:
	case after == nil:
		s.logDeletion(by, name, "delete the room")
	case after.DVR == nil:
		s.logDeletion(by, name, "turn dvr off")
	case after.DVR.Keep < before.DVR.Keep:
		s.logDeletion(by, name, "lower keep to "+(time.Duration(after.DVR.Keep)*time.Second).String())
	case !e.video.EraseBefore.IsZero():
		s.logDeletion(by, name, "erase before "+e.video.EraseBefore.UTC().Format(time.RFC3339))
	}
}

func (s *Service) logDeletion(by Author, name, order string) {
	s.log.Info("the deletion of DVR video was ordered", "room", name, "order", order, "by", by.Identity, "address", by.Subnet)
}
