package sfu

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// RoomInfo is a snapshot of a room.
type RoomInfo struct {
	Name         string
	Settings     Settings
	Created      time.Time
	Explicit     bool   // created by Create or Put; an implicit room is removed when empty
	Live         bool   // at least one publication is live
	Program      string // the publication for viewers that name none; "" if there is none
	ProgramAudio string // the publication that supplies their audio
	OnBackup     bool   // Program is the backup, in place of a missing or silent publication
	Publications []PublicationInfo
	Viewers      int
	Previews     int // the part of Viewers with SubscriptionConfig.Preview
	Beyond       int // viewers on the nodes that follow the room
	HLSViewers   int // see Rooms.SetHLSViewers
}

// ClusterViewers returns the number of sessions that watch the room on all nodes, without previews.
func (i RoomInfo) ClusterViewers() int { return i.Viewers - i.Previews + i.Beyond }

// PublicationInfo is a snapshot of a publication.
type PublicationInfo struct {
	Name, Session, Identity string // the publisher's session and identity
	Live                    bool
	Since                   time.Time // time of the first media, or of Start before that
	Muted                   Muted
	Standby                 bool // see Rooms.SetStandby
	Tracks                  []TrackInfo
	Viewers                 int
	GapTime                 time.Duration // total of the interruptions of a local publisher that count for Gaps
	Packets                 PacketCounts  // of a local publisher, in its own protocol
	Delivery                Trouble       // Lossy, Gaps, TooSlow, SlowTranscoder or "", even while the publisher has another Trouble
	Path                    []string      // see Relayed; empty for a local publisher
}

// TrackInfo is a snapshot of a track.
type TrackInfo struct {
	Kind   string      // "audio" or "video"
	Codec  string      // "H264", "opus", ...
	Stats  TrackStats  // summed over the publisher's layers
	Layers []LayerInfo // the publisher's, best first, then the derived ones
	// Original is nil unless the audio has one. Stats and Layers then measure that.
	Original *OriginalInfo
	// KeyframeInterval is the time between the last two keyframes of the best layer; 0 if unknown.
	KeyframeInterval time.Duration
}

// TrackStats holds the receive counters of one track.
type TrackStats struct {
	Packets, Bytes uint64 // Bytes counts payload only
	Lost           uint64 // never recovered
	Duplicates     uint64
	Malformed      uint64 // datagrams that are not valid RTP
	NACKs          uint64 // sequence numbers requested by NACK
	Recovered      uint64 // requested packets that arrived
	PLIs           uint64 // keyframe requests sent to the publisher
	Bitrate        uint64 // bit/s over the last second or two
}

func (s *TrackStats) add(o TrackStats) {
	s.Packets += o.Packets
	s.Bytes += o.Bytes
	s.Lost += o.Lost
	s.Duplicates += o.Duplicates
	s.Malformed += o.Malformed
	s.NACKs += o.NACKs
	s.Recovered += o.Recovered
	s.PLIs += o.PLIs
	s.Bitrate += o.Bitrate
}

// Stats holds totals for all rooms of the node. The numbers of rooms, publications with
// a publisher, and subscriptions, and the bitrate, are current values. The other
// counters are cumulative.
type Stats struct {
	Rooms, Publications, Subscriptions int
	// Waiting counts subscriptions whose publication is not live. Idle counts the
	// started ones among them.
	Waiting, Idle int
	// Unplayable counts how often a viewer could not be given a track because
	// its codec was not in the viewer's offer.
	Unplayable uint64
	// Changes counts viewers' layer changes, indexed like LayerCauses.
	Changes [len(LayerCauses)]uint64
	// Lowered counts subscriptions whose video is reduced because of their link, and
	// Paused those whose video is paused.
	Lowered, Paused int
	TrackStats
}

// Stats returns the totals for all rooms.
func (rs *Rooms) Stats() Stats {
	s := Stats{Unplayable: rs.unplayable.Load()}
	for i := range s.Changes {
		s.Changes[i] = rs.changes[i].Load()
	}
	for _, r := range rs.occupiedRooms() {
		r.mu.Lock()
		if !r.removed {
			s.Subscriptions += r.subscriptions.len()
			s.Waiting += r.waiting
			s.Idle += r.idle
			s.Lowered, s.Paused = s.Lowered+r.levelCounts[levelReduced], s.Paused+r.levelCounts[levelPaused]
			for _, p := range r.publications {
				if p.current != nil {
					s.Publications++
				}
			}
		}
		r.mu.Unlock()
	}
	rs.mu.Lock()
	s.Rooms, s.TrackStats = len(rs.rooms), rs.ended
	tracks := slices.Collect(maps.Keys(rs.tracks))
	rs.mu.Unlock()
	now := time.Now()
	for _, t := range tracks {
		s.add(t.recv.stats(now))
	}
	return s
}

// info returns a snapshot of the room. The room's lock must be held.
func (r *room) info() RoomInfo {
	info := RoomInfo{
		Name: r.name, Settings: r.settings, Created: r.created, Explicit: r.explicit,
		Program: r.program, ProgramAudio: r.programAudio, OnBackup: r.failover.active, Viewers: r.subscriptions.len(), HLSViewers: r.hlsViewers,
		Previews: r.previews.total(),
	}
	for _, a := range r.remoteViewers {
		info.Beyond += a.total()
	}
	now := time.Now()
	for _, p := range r.publications {
		if p.current == nil {
			continue // claimed, but not started
		}
		info.Live = info.Live || p.live()
		info.Publications = append(info.Publications, r.publicationInfo(p, now))
	}
	slices.SortFunc(info.Publications, func(a, b PublicationInfo) int { return strings.Compare(a.Name, b.Name) })
	return info
}

// publicationInfo returns a snapshot of p. The room's lock must be held.
func (r *room) publicationInfo(p *publication, now time.Time) PublicationInfo {
	info := PublicationInfo{Name: p.name, Live: p.live(), Muted: r.muted[p.name], Viewers: r.viewers(p.name)}
	c := p.current
	if c == nil {
		return info
	}
	info.Session, info.Identity, info.Since = c.cfg.Session, c.cfg.Identity, c.startTime()
	info.Standby, info.GapTime = c.isOnStandby(), c.deliveryMonitor.totalGapTime()
	if c.relayed != nil {
		info.Path = c.relayed.Path
	}
	for k, layers := range c.layers {
		var original *OriginalInfo
		if kind(k) == audio {
			original = c.originalInfo(now)
		}
		if len(layers) == 0 && original != nil {
			layers = []*Track{c.original.Load()}
		}
		if len(layers) == 0 {
			continue
		}
		track := TrackInfo{Kind: layers[0].cfg.Kind, Codec: layers[0].codecName(), Original: original, KeyframeInterval: layers[0].keyframeInterval()}
		for _, t := range layers {
			if !t.cfg.Derived {
				track.Stats.add(t.measured().recv.stats(now))
			}
			track.Layers = append(track.Layers, t.layerInfo(now))
		}
		info.Tracks = append(info.Tracks, track)
	}
	info.Packets, info.Delivery = c.lossMonitor.counts(info.Tracks), c.deliveryTrouble(now)
	return info
}
