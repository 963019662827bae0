package sfu

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Output receives a track's packets. It is an *egress.Stream, a link to another node,
// or a test double. Its methods are called with the track's lock held, so they must not
// block. Write may run on the goroutine that reads the socket for all sessions.
type Output interface {
	Bind(src packet.Source, f packet.Format, backlog []*packet.Packet)
	Join(src packet.Source, f packet.Format, packets []*packet.Packet)
	Write(p *packet.Packet)
	Hold()
	Unbind(src packet.Source)
}

// StorageOutput is an Output that only stores packets. They may reach it late and in batches, and the
// track keeps none for it to request again or to resume at.
type StorageOutput struct{ Output }

// Follower observes a room on behalf of another node that sends or receives it. An
// implicit room is not removed while it has a follower.
type Follower struct {
	rooms   *Rooms
	changed chan struct{}

	room *room // stays the same after deletion; a new room of that name needs a new Follower
	// node is the remote node's name and viewers and demand are its reports. They are
	// guarded by the room's lock.
	node    string
	viewers viewerCounts
	demand  map[string]Demand
}

// Follow starts observing a room, creating it if necessary. It returns ErrName for an
// invalid name and ErrClosed after Close.
func (rs *Rooms) Follow(roomName string) (*Follower, error) {
	if !validName(roomName) {
		return nil, ErrName
	}
	r, err := rs.lockOrForceRoom(roomName)
	if err != nil {
		return nil, err
	}
	defer r.unlockAndNotifyAsync() // the caller may hold locks that event callbacks acquire
	f := &Follower{rooms: rs, room: r, changed: make(chan struct{}, 1)}
	r.followers[f] = struct{}{}
	f.notify()
	return f, nil
}

// Changed returns a channel that is signalled when the room's live publications, wanted
// tracks, viewer counts or demand may have changed.
func (f *Follower) Changed() <-chan struct{} { return f.changed }

func (f *Follower) notify() {
	select {
	case f.changed <- struct{}{}:
	default: // a notification is already pending
	}
}

// notifyFollowers signals all followers of the room. The room's lock must be held.
func (r *room) notifyFollowers() {
	for f := range r.followers {
		f.notify()
	}
}

// Close stops observing the room. The caller must stop all feeds first.
func (f *Follower) Close() {
	r := f.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	delete(r.followers, f)
	r.recount(f.node)
	r.notifyFollowers()
}

// Gone reports whether the room has ended and whether it was deleted. A room that ended
// without being deleted was closed by Rooms.Close and may continue on another node.
func (f *Follower) Gone() (gone, deleted bool) {
	f.room.mu.Lock()
	defer f.room.mu.Unlock()
	return f.room.removed, f.room.deleted
}

// Offer describes a live publication to another node. It is not an SDP offer.
type Offer struct {
	Publication             string
	Session, Identity, Name string // the publisher's
	Live                    bool   // media has arrived; false just after a takeover
	Since                   time.Time
	Muted                   Muted
	Video                   bool     // the publisher announced video
	AudioCodec, VideoCodec  string   // see ClaimConfig
	Path                    []string // see Relayed; empty for a local publisher
	Payer                   string   // see Relayed
	Tracks                  []*Track // audio first, then the video layers, best first, then the derived ones
	Original                *Track   // the encoder's audio, if that in Tracks is converted from it or missing; otherwise nil
	Delivery                Trouble  // see PublicationInfo
	Demand                  Demand   // of the viewers here and on the nodes that follow the room
}

// Offers returns the room's live publications sorted by name, including those relayed
// from other nodes.
func (f *Follower) Offers() []Offer {
	r := f.room
	r.mu.Lock()
	defer r.mu.Unlock()
	var offers []Offer
	for name, p := range r.publications {
		if !p.live() {
			continue
		}
		c := p.current
		o := Offer{
			Publication: name, Session: c.cfg.Session, Identity: c.cfg.Identity, Name: c.cfg.Name,
			Live: c.live(), Since: c.startTime(), Muted: r.muted[name], Video: c.cfg.Video, Demand: f.demandOn(p),
			AudioCodec: c.cfg.AudioCodec, VideoCodec: c.cfg.VideoCodec, Payer: c.payer(), Original: c.original.Load(),
			Delivery: c.deliveryTrouble(time.Now()),
		}
		if c.relayed != nil {
			o.Path = c.relayed.Path // copy-on-write
		}
		for _, layers := range c.layers {
			o.Tracks = append(o.Tracks, layers...)
		}
		offers = append(offers, o)
	}
	slices.SortFunc(offers, func(a, b Offer) int { return strings.Compare(a.Publication, b.Publication) })
	return offers
}

// TrackOffer describes a track to another node.
type TrackOffer struct {
	Kind    string
	SSRC    uint32
	Codec   webrtc.RTPCodecCapability // with the profile found in the bitstream
	Layer   LayerInfo
	Derived bool // see TrackConfig
	BFrames bool // the track reorders frames

	Continuous bool // see TrackConfig
}

// Offer describes the track.
func (t *Track) Offer() TrackOffer {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	return TrackOffer{
		Kind: t.cfg.Kind, SSRC: t.cfg.SSRC, Codec: t.actualCodec(), Layer: t.layerInfo(time.Now()),
		Derived: t.cfg.Derived, BFrames: t.reorders.Load(), Continuous: t.cfg.Continuous,
	}
}

// Backlog returns the result of TrackConfig.Backlog, or 0.
func (t *Track) Backlog() time.Duration {
	if t.cfg.Backlog == nil {
		return 0
	}
	return t.cfg.Backlog()
}

// Feed forwards the track to out, including all SVC layers, until stop is called. It
// resumes at the packet following the sequence number after if those packets are still
// buffered, and otherwise starts at the last keyframe.
func (t *Track) Feed(out Output, after uint64) (stop func()) {
	r := t.claim.room
	r.mu.Lock()
	defer r.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if packets, ok := t.packetsAfter(after); ok {
		out.Join(t, packet.Format{}, packets)
	} else {
		backlog := t.cache.share()
		out.Bind(t, packet.Format{}, backlog)
		if t.kind == video && len(backlog) == 0 {
			t.RequestKeyframe()
		}
	}
	at := t.addTarget(target{out: out})
	count := &t.retention.feeds
	if _, ok := out.(StorageOutput); ok {
		count = &t.retention.storageFeeds
	}
	count.Add(1)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		t.detach(at)
		count.Add(-1)
	}
}

// packetsAfter returns the buffered packets that follow a sequence number, or false if
// some are no longer available. The track's lock must be held.
func (t *Track) packetsAfter(after uint64) (packets []*packet.Packet, ok bool) {
	if after == 0 || after > t.newest || t.newest-after >= t.ring.size() || t.ring.expired(after+1) || t.muted.Load() || after < t.lastMutedSeq {
		return nil, false
	}
	for seq := after + 1; seq <= t.newest; seq++ {
		if p := t.ring.packet(seq); p != nil {
			packets = append(packets, p)
		}
	}
	return packets, true
}

// Watching records the name of the follower's node and its viewer counts by
// publication, with "" for the program.
func (f *Follower) Watching(node string, viewers map[string]int) {
	r := f.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.node == node && maps.Equal(f.viewers, viewers) {
		return
	}
	before := f.node
	f.node, f.viewers = node, maps.Clone(viewers)
	r.recount(before)
	r.recount(node)
	r.notifyFollowers()
}

// Others returns the viewer counts of all nodes except the follower's. That includes
// counts from the node's other followers, so a node's own viewers are never reported
// back to it.
func (f *Follower) Others() map[string]int {
	r := f.room
	r.mu.Lock()
	defer r.mu.Unlock()
	return f.others()
}

// Audience is Others without this node's previews.
func (f *Follower) Audience() map[string]int {
	r := f.room
	r.mu.Lock()
	defer r.mu.Unlock()
	all := f.others()
	for name, n := range r.previews {
		all[name] -= n
	}
	return all
}

// others implements Others. The room's lock must be held.
func (f *Follower) others() map[string]int {
	r := f.room
	all := maps.Clone(r.localViewers)
	for node, a := range r.remoteViewers {
		if node != f.node {
			for name, n := range a {
				all[name] += n
			}
		}
	}
	return all
}
