package recorder

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

// droppedTrack holds the arguments of MarkDroppedTrack.
type droppedTrack struct{ publication, session, kind string }

// MarkDroppedTrack reports that a session has a track of a kind that the node does not take. The
// caller repeats the call while that lasts. It does not block.
func (r *Recorder) MarkDroppedTrack(publication, session, kind string) {
	select {
	case r.droppedTracks <- droppedTrack{publication, session, kind}:
	default:
	}
}

// addDroppedTrack notes a dropped track once in each file of its session, as a stream without frames.
func (r *Recorder) addDroppedTrack(d droppedTrack, now time.Time) {
	for head, p := range r.publishers {
		if head.Session != d.session || slices.Contains(p.droppedKinds, d.kind) || r.isMuted(d.publication, d.kind) {
			continue
		}
		p.droppedKinds = append(p.droppedKinds, d.kind)
		r.streams++
		run := spool.Run{ID: r.streams, Kind: d.kind, Holes: []spool.Hole{{Reason: spool.DroppedTrack, Wall: r.wall(now)}}}
		r.disk.put(job{writer: p.writer, runs: []spool.Run{run}})
	}
}

// isMuted reports whether a moderator has muted a kind of a publication.
func (r *Recorder) isMuted(publication, kind string) bool {
	room, _ := r.cfg.Rooms.Info(r.cfg.Room) // a room that has ended mutes nothing
	return slices.ContainsFunc(room.Publications, func(p sfu.PublicationInfo) bool {
		return p.Name == publication && (kind == spool.Audio && p.Muted.Audio || kind == spool.Video && p.Muted.Video)
	})
}
