package record

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

const (
	pathList       = "/node/recordings"        // lists a node's recordings of a room
	pathNewest     = "/node/newest-recordings" // lists a node's recordings of many rooms
	pathHas        = "/node/recording"         // reports whether a node has a recording
	pathHolds      = "/node/holds-recording"   // like pathHas, but also while the recording moves or is being recovered
	pathStopSeries = "/node/stop-series"       // stops the continuation of a recording

	// scanWait is how long a request waits for a scan of the store. It is shorter than
	// noderpc.QueryTimeout.
	scanWait = time.Second
	// unreachableStore stands for the object store in a list of unreachable nodes. No
	// node has this name.
	unreachableStore = "(store)"
)

// Source is the node's archive or its catalog of the store.
type Source interface {
	File(ctx context.Context, id string, n int) (*recording.File, error)
	Thumbnail(ctx context.Context, id string, n int) (*recording.File, error)
	Composite(ctx context.Context, id string) (*recording.File, error)
	Compose(ctx context.Context, id string, layout recording.Layout) (recording.Manifest, error)
	Delete(ctx context.Context, id string) error
}

// Found is a recording that this node can serve.
type Found struct {
	recording.Manifest
	Source Source // nil for the result of FindInterrupted
}

func (s *Service) serveLookups() {
	s.rpc.HandleQuery(pathUsage, s.serveUsage)
	s.rpc.HandleQuery(pathList, s.serveList)
	s.rpc.HandleQuery(pathNewest, s.serveNewest)
	s.rpc.HandleQuery(pathHas, func(ctx context.Context, q url.Values) (any, error) {
		_, found := s.FindLocal(ctx, q.Get("id"))
		return found, nil
	})
	s.rpc.HandleQuery(pathHolds, func(_ context.Context, q url.Values) (any, error) { return s.Archive.Holds(q.Get("id")), nil })
	noderpc.Handle(s.rpc, pathStopSeries, s.Archive.StopSeries)
}

// FindLocal returns a recording of this node's archive. For a stored recording it first
// lets a scan notice whether it was deleted while this node was down.
func (s *Service) FindLocal(ctx context.Context, id string) (_ Found, ok bool) {
	m, err := s.Archive.Info(id)
	if err == nil && m.State == recording.Stored {
		_ = s.Archive.Catalog().Refresh(ctx, scanWait) // the local manifest is served without the store, too
		m, err = s.Archive.Info(id)
	}
	return Found{m, s.Archive}, err == nil
}

// IsDeleted reports whether a recording that was found in this node's archive has left it, and is on no other
// node or in the store. A file that is read from the store needs no such check: its next range fails.
func (s *Service) IsDeleted(ctx context.Context, found Found) bool {
	if _, err := s.Archive.Info(found.ID); err == nil || found.Source != s.Archive {
		return false
	}
	_, _, err := s.FindElsewhere(ctx, found.ID)
	return err != nil // also while a node is down, because recordings rarely move
}

// FindElsewhere looks for a recording that FindLocal did not find. It returns the node
// that has it, or else the recording in the store. The error is recording.ErrNotFound
// only if every node that may have it has responded, and otherwise noderpc.ErrUnreachable.
func (s *Service) FindElsewhere(ctx context.Context, id string) (_ Found, node string, err error) {
	responses, silent := noderpc.Gather[bool](ctx, s.rpc, pathHas, url.Values{"id": {id}})
	for node, has := range responses {
		if has {
			return Found{}, node, nil
		}
	}
	if m, err := s.Archive.Info(id); err == nil { // it has moved here in the meantime
		return Found{m, s.Archive}, "", nil
	}
	unreachable, catalog := s.Roster.Unreachable(ctx, silent), s.Archive.Catalog()
	knowsMembers := s.node.Registry.Self().Incarnation != 0 || !s.node.Clustered()
	m, err := catalog.Info(ctx, id)
	if err == nil || len(unreachable) == 0 && knowsMembers || catalog.IsGone(id) {
		return Found{m, catalog}, "", err
	}
	return Found{}, "", noderpc.ErrUnreachable
}

// isHeldElsewhere implements recording.Config.HeldElsewhere.
func (s *Service) isHeldElsewhere(ctx context.Context, id string) (bool, error) {
	responses, silent := noderpc.Gather[bool](ctx, s.rpc, pathHolds, url.Values{"id": {id}})
	isHeld := slices.Contains(slices.Collect(maps.Values(responses)), true)
	if !isHeld && len(silent) > 0 {
		return false, fmt.Errorf("node %s may have recording %s, but does not respond", silent[0], id)
	}
	return isHeld, nil
}

// FindInterrupted returns a manual recording whose node is unreachable. The result can
// only be passed to Stop, which keeps the recording from resuming.
func (s *Service) FindInterrupted(id string) (_ Found, ok bool) {
	m, ok := s.Requests.find(id)
	return Found{Manifest: m}, ok
}

// Stop ends a recording and the one that continues it. It is idempotent.
func (s *Service) Stop(ctx context.Context, found Found) (m recording.Manifest, err error) {
	m = found.Manifest
	if found.Source == s.Archive {
		if m, err = s.Archive.Stop(ctx, m.ID); err != nil {
			return m, err
		}
	}
	requested, committed := s.Requests.Stop(ctx, m)
	if m.Cause == recorder.Rotated || requested && m.Cause != recorder.Stopped {
		if err := s.stopSeries(ctx, m.Room, m.SeriesID()); err != nil && !committed {
			return m, err
		}
	}
	if found.Source == nil {
		if !committed {
			return m, noderpc.ErrUnreachable
		}
		m.State, m.Error = recording.Finishing, "its node is unreachable; the files are available when it returns"
	}
	return m, nil
}

// stopSeries ends the recording that continues a rotated or interrupted one.
func (s *Service) stopSeries(ctx context.Context, room, first string) error {
	if err := s.Archive.StopSeries(ctx, first); err != nil {
		return err
	}
	if owner, remote := s.node.RemoteOwner(room); remote {
		if err := s.rpc.CallWithin(ctx, callTimeout, owner, pathStopSeries, first); err != nil {
			return errors.Join(noderpc.ErrUnreachable, err)
		}
	}
	return nil
}

// Delete deletes a recording and ends the request that would resume it. It logs the identity and
// the address of the client first, because a deletion that fails may have removed some files.
func (s *Service) Delete(ctx context.Context, found Found, identity string, address netip.Addr) error {
	s.log.Info("the deletion of a recording was ordered", "recording", found.ID, "room", found.Room, "by", identity, "address", address)
	if err := found.Source.Delete(ctx, found.ID); err != nil {
		return err
	}
	s.Requests.stopDeleted(ctx, found.Manifest)
	return nil
}
