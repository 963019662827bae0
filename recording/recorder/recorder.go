package recorder

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// stepInterval is how often frames are assembled and written. A crash loses the
	// frames of the current interval.
	stepInterval = 250 * time.Millisecond
	// maxBatchDelay is how long an encoder's frames may wait to be read, if they are only stored.
	maxBatchDelay = 100 * time.Millisecond
	// layerTimeout is how long audio waits for the publisher's layer names when each
	// layer is recorded separately. The track buffers audio for longer than this.
	layerTimeout = 2 * time.Second
)

// Cause is the reason why a recording ended.
type Cause string

// Values of Cause.
const (
	Stopped     Cause = "stopped"      // a caller stopped it
	OffAir      Cause = "off-air"      // no publisher was live for longer than Rejoin and ReconnectWindow
	RoomEnded   Cause = "room-ended"   // the room was deleted
	Rotated     Cause = "rotated"      // it reached its maximum length and a new recording continues
	Disk        Cause = "disk"         // the disk was nearly full, or a write failed
	Moved       Cause = "moved"        // the room moved to another node
	NodeStopped Cause = "node-stopped" // the node shut down and no other node took over
	NodeLost    Cause = "node-lost"    // the node was killed
)

// Config configures a Recorder.
type Config struct {
	Rooms       *sfu.Rooms
	Room        string
	Publication string        // "" means all current and future publications
	AllLayers   bool          // record each simulcast layer separately instead of the best active one
	Since       time.Time     // buffered audio that arrived after this time is included
	Rejoin      time.Duration // how long to keep running without a publisher
	// Announced, if not zero, is when the room was told of the recording. Of the publishers that were
	// live before Since, nothing earlier is recorded, except for video that gets no keyframe on request.
	Announced time.Time
	// ReconnectWindow, if not nil, replaces Rejoin while it returns a longer time.
	ReconnectWindow func() time.Duration
	// KeyframeInterval, if positive, is the time without a keyframe after which one is requested.
	KeyframeInterval time.Duration
	// OriginalAudio records sfu.Offer.Original where there is one.
	OriginalAudio bool
	// HasRoomLeft, if not nil, reports whether another node now records the room. The Recorder then
	// begins no publisher that is connected to another node.
	HasRoomLeft func() bool

	Dir  string // existing directory for the spool files
	Node string // see spool.Head
	Leg  int

	// Memory is set by the node. Its type is internal, so other programs leave it nil.
	Memory *memory.Ledger
}

// Result describes how a Recorder ended.
type Result struct {
	Cause Cause
	Ended time.Time
	// Err is the disk error, if any, or else the first loss of media that no spool file
	// records or explains.
	Err error
}

// Recorder records one room until it is stopped or ends by itself.
type Recorder struct {
	cfg      Config
	epoch    time.Time
	follower *sfu.Follower
	disk     *disk
	stop     chan Cause         // capacity 1; holds the first stop request
	refresh  chan chan struct{} // the run goroutine closes the channel that it receives
	rolling  chan struct{}
	done     chan struct{}
	isLive   atomic.Bool

	audioLosses   chan audioLoss
	droppedTracks chan droppedTrack

	// Owned by the run goroutine.
	publishers map[spool.Head]*publisher
	opened     map[streamKey]bool
	streams    int       // number of streams opened so far
	lastLive   time.Time // when a publisher was last live
	audioErr   error     // describes the first of audioLosses that the recording lacks
	result     Result
}

// streamKey identifies the audio or the video of a publisher.
type streamKey struct {
	head spool.Head
	kind string
}

// Start starts recording. The caller must call Wait. The error matches sfu.ErrName or
// sfu.ErrClosed if the room cannot be followed.
func Start(cfg Config) (*Recorder, error) {
	follower, err := cfg.Rooms.Follow(cfg.Room)
	if err != nil {
		return nil, fmt.Errorf("recorder: %w", err)
	}
	now, account := time.Now(), cfg.Memory.OpenRoom(cfg.Room, memory.Queues)
	r := &Recorder{
		cfg: cfg, epoch: now, lastLive: now, follower: follower, disk: newDisk(cfg.Dir, cfg.Leg, account), publishers: make(map[spool.Head]*publisher),
		opened: make(map[streamKey]bool), refresh: make(chan chan struct{}), audioLosses: make(chan audioLoss, maxReports),
		stop: make(chan Cause, 1), rolling: make(chan struct{}), done: make(chan struct{}), droppedTracks: make(chan droppedTrack, maxReports),
	}
	r.reconcile(now)
	go r.run() // Wait waits for it
	return r, nil
}

// Rolling returns a channel that is closed once every live video track is being
// recorded, or the Recorder has ended. After that, another recorder of the same media
// can stop without leaving a gap.
func (r *Recorder) Rolling() <-chan struct{} { return r.rolling }

// Refresh returns once the Recorder receives the tracks that are live now, or when it has
// ended or ctx is done.
func (r *Recorder) Refresh(ctx context.Context) {
	refreshed := make(chan struct{})
	select {
	case r.refresh <- refreshed:
		<-refreshed // reconcile does not wait for the disk
	case <-r.done:
	case <-ctx.Done():
	}
}

// Size returns the number of media bytes recorded so far.
func (r *Recorder) Size() int64 { return r.disk.size.Load() }

// Frames returns the number of frames recorded so far.
func (r *Recorder) Frames() int64 { return r.disk.frames.Load() }

// OnAir reports whether any of the recorded publications is live.
func (r *Recorder) OnAir() bool { return r.isLive.Load() }

// Stop asks the Recorder to end and does not wait. Only the first cause is kept.
func (r *Recorder) Stop(cause Cause) {
	select {
	case r.stop <- cause:
	default:
	}
}

// Wait returns when the Recorder has ended and its files are closed.
func (r *Recorder) Wait() Result {
	<-r.done
	return r.result
}

func (r *Recorder) run() {
	defer close(r.done)
	defer r.disk.account.Close()
	roll := sync.OnceFunc(func() { close(r.rolling) })
	defer roll()
	step := time.NewTimer(stepInterval)
	defer step.Stop()
	for r.result.Cause == "" {
		select {
		case r.result.Cause = <-r.stop:
		case <-r.follower.Changed():
			r.reconcile(time.Now())
		case refreshed := <-r.refresh:
			r.reconcile(time.Now())
			close(refreshed)
		case loss := <-r.audioLosses:
			r.addAudioLoss(loss, time.Now())
		case track := <-r.droppedTracks:
			r.addDroppedTrack(track, time.Now())
		case <-step.C:
			now := time.Now()
			if r.step(now) {
				roll()
			}
			step.Reset(time.Until(r.nextStep(now)))
		}
	}
	r.result.Ended = time.Now()
	for range len(r.audioLosses) {
		r.addAudioLoss(<-r.audioLosses, r.result.Ended)
	}
	for _, p := range r.publishers {
		p.end(r.result.Ended)
	}
	r.omit(r.audioErr) // last, so that it hides no loss that has no gap
	r.follower.Close()
	if err := r.disk.close(); err != nil {
		r.result.Cause, r.result.Err = Disk, err
	}
}

// step writes the new frames and decides whether to end. It reports whether every video
// track is producing frames.
func (r *Recorder) step(now time.Time) (rolling bool) {
	r.reconcile(now) // there is no notification when a layer becomes inactive
	rolling = true
	for _, p := range r.publishers {
		p.step(now)
		rolling = rolling && !p.awaitsKeyframe()
	}
	switch gone, deleted := r.follower.Gone(); {
	case gone && deleted:
		r.result.Cause = RoomEnded
	case gone:
		r.result.Cause = NodeStopped
	case r.disk.failure() != nil:
		r.result.Cause = Disk
	case r.isAbandoned(now):
		r.result.Cause = OffAir
	}
	return rolling
}

// isAbandoned reports whether the time in which a publisher may return is over.
func (r *Recorder) isAbandoned(now time.Time) bool {
	absence := now.Sub(r.lastLive)
	return absence > r.cfg.Rejoin && (r.cfg.ReconnectWindow == nil || absence > r.cfg.ReconnectWindow())
}

// nextStep returns when the step after that at now is due. Where frames are read in batches, the
// next ones have been waiting since the last batch, and a crash would lose those too.
func (r *Recorder) nextStep(now time.Time) time.Time {
	var waited time.Duration
	for _, p := range r.publishers {
		for _, in := range []*input{p.audio, p.video} {
			if in != nil && now.Sub(in.lastBatch) < stepInterval {
				waited = max(waited, now.Sub(in.lastArrival))
			}
		}
	}
	return now.Add(stepInterval - min(waited, maxBatchDelay))
}

// reconcile starts recording the sessions that are live and closes the files of those
// that are not.
func (r *Recorder) reconcile(now time.Time) {
	offers := slices.DeleteFunc(r.follower.Offers(), func(o sfu.Offer) bool {
		return r.cfg.Publication != "" && o.Publication != r.cfg.Publication || r.isLeftToOwner(&o)
	})
	r.isLive.Store(len(offers) > 0)
	wanted := make(map[spool.Head]*sfu.Offer, len(offers))
	for i := range offers {
		o := &offers[i]
		r.lastLive = now
		for _, rid := range r.layers(o, now) {
			wanted[spool.Head{Publication: o.Publication, RID: rid, Session: o.Session, Identity: o.Identity, DisplayName: o.Name, Node: r.cfg.Node, Leg: r.cfg.Leg, Room: r.cfg.Room}] = o
		}
	}
	for head, p := range r.publishers {
		if wanted[head] == nil {
			p.end(now)
			delete(r.publishers, head)
		}
	}
	for head, o := range wanted {
		if r.publishers[head] == nil {
			r.publishers[head] = &publisher{r: r, head: head, writer: spool.NewWriter(head, r.disk.nextName)}
		}
		r.publishers[head].follow(o, now)
	}
}

// isLeftToOwner reports whether a publisher is new and relayed, in a room that has left this node.
func (r *Recorder) isLeftToOwner(o *sfu.Offer) bool {
	if len(o.Path) == 0 || r.cfg.HasRoomLeft == nil {
		return false
	}
	for head := range r.publishers {
		if head.Session == o.Session {
			return false
		}
	}
	return r.cfg.HasRoomLeft()
}

// layers returns the RIDs of a session's layers that get their own files. "" stands for
// the best layer.
func (r *Recorder) layers(o *sfu.Offer, now time.Time) (rids []string) {
	if !r.cfg.AllLayers {
		return []string{""}
	}
	for head := range r.publishers { // a layer that has ended keeps its audio
		if head.Session == o.Session && head.RID != "" {
			rids = append(rids, head.RID)
		}
	}
	for _, track := range o.Tracks {
		if offer := track.Offer(); offer.Kind == spool.Video && !offer.Derived {
			rids = append(rids, offer.Layer.RID)
		}
	}
	if len(rids) == 0 && (!o.Video || now.Sub(o.Since) > layerTimeout) {
		return []string{""}
	}
	return rids
}

// omit records a loss of media that no spool file will show. Only the first is kept.
func (r *Recorder) omit(err error) {
	if r.result.Err == nil {
		r.result.Err = err
	}
}

// wall returns t as a duration since the Unix epoch. It adds monotonic time to a single
// reading of the wall clock, so that clock adjustments have no effect.
func (r *Recorder) wall(t time.Time) time.Duration {
	return time.Duration(r.epoch.UnixNano()) + t.Sub(r.epoch)
}
