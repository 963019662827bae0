package ingest

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/admit"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	// resumeTimeout is how long an encoder stays connected without a session.
	resumeTimeout = 10 * time.Second
	// ownerInterval is how often a stream checks its room's owner.
	ownerInterval = 250 * time.Millisecond
	// moveInterval is the pause after a move that failed.
	moveInterval = 2 * time.Second
	// overlap is how long two nodes are both on air at least, so that the relay learns of the new one.
	overlap = 500 * time.Millisecond
	// relayDrain is the pause before the frame at which the next node goes on air. That node then
	// drops the relay, by which the earlier frames reach it.
	relayDrain = 30 * time.Millisecond
)

// sink is a session that takes a stream's frames. Calls of write and close must not overlap.
type sink interface {
	// write blocks only for the first frame of a track, up to recorderWait.
	write(context.Context, bridge.Frame)
	// ended is closed when the session has ended.
	ended() <-chan struct{}
	// asked receives the query for the next session when the session's node drains.
	asked() <-chan url.Values
	// close ends the session, unless it has ended, and returns the cause that it ended with.
	close(diagnosis.Cause) diagnosis.Cause
}

// stream is an encoder on its entry node.
type stream struct {
	service   *Service
	request   bridge.Request
	cancel    context.CancelFunc
	forwarded atomic.Bool
	switched  chan struct{} // signaled when previous gets no more frames; capacity 1

	// Only run's goroutine uses these.
	account      *memory.Account // of the connection; nil until the encoder is authorized
	node         string          // of current
	previousNode string          // of previous
	kicked       bool

	// writing is held for all of write, before mu. SRT's tracks have a goroutine each, and both must pause for relayDrain.
	writing chanlock.Mutex

	mu       sync.Mutex // guards the fields below; only run's goroutine changes the sinks
	current  sink       // nil while the stream resumes
	previous sink       // during a move
	handover handover
	hasVideo bool
}

// handover decides when the previous sink of a move has had its last frame: before a keyframe
// after the one at which the next went on air. Its viewers can then continue from the relay.
type handover struct {
	start, end    cue
	onAir         stopwatch // since start
	started, done bool
}

func (h *handover) isDone(f bridge.Frame) bool {
	h.started = h.started || h.start.reached(f)
	h.done = h.done || h.started && h.onAir.elapsed(f) >= overlap && h.end.reached(f)
	return h.done
}

// run publishes the stream. It returns an error only if it has not accepted the encoder.
func (st *stream) run(ctx context.Context, e bridge.Encoder) error {
	cfg := &st.service.cfg
	if n := cfg.Stages.Node; n.Started() && !n.Accepting() {
		return problem.New("stopping")
	}
	defer func() { st.account.Close() }()
	if err := st.open(ctx, hello{}); err != nil {
		return err
	}
	st.service.refusals.forget(st.request.Room)
	cause := diagnosis.CausePeerClosed
	if conn, err := e.Accept(); err == nil {
		st.account.OnEnd(st.cancel)
		r := meter(conn, st.account)
		log := cfg.Log.With("protocol", st.request.Protocol, "room", st.request.Room, "publication", st.request.Publication)
		var copying sync.WaitGroup
		ended := make(chan diagnosis.Cause, 1)
		copying.Go(func() {
			defer st.cancel()
			recycler, recycles := conn.(bridge.Recycler)
			write := func(f bridge.Frame) {
				if kept := st.write(ctx, f); recycles && !kept {
					recycler.Recycle()
				}
			}
			if st.request.Protocol == bridge.SRT {
				s := startSmoother(ctx, r.account, write)
				defer s.close()
				write = s.write
			}
			repair := newClockRepair(st.request.Protocol)
			write = batchUnwatched(conn, func() bool { return repair.allowsBatches() && st.isUnwatched() }, write)
			ended <- causeOf(copyFrames(ctx, r, st.request.Protocol, repair, write, log))
		})
		cause = st.follow(ctx)
		if len(ended) > 0 {
			cause = <-ended
		}
		if st.account.Ended() {
			cause = diagnosis.CauseOverloaded
		}
		st.service.explain(ctx, st.request, conn, cause)
		st.cancel()
		_ = r.Close()
		copying.Wait()
	}
	st.drop(&st.previous, cause)
	st.drop(&st.current, cause)
	return nil
}

// switchesAt reports whether the next node of a move goes on air with a frame.
func (st *stream) switchesAt(f bridge.Frame) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.previous != nil && !st.handover.started && st.handover.start.reached(f)
}

// write reports whether anything may still refer to the frame's data. A session on this node copies
// H264, whereas a forwarder and a converter queue their frames.
func (st *stream) write(ctx context.Context, f bridge.Frame) (kept bool) {
	st.writing.Lock()
	defer st.writing.Unlock()
	if st.switchesAt(f) {
		_ = retry.Sleep(ctx, relayDrain) // a stream that ends need not wait
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	st.hasVideo = st.hasVideo || f.Format.Video
	switch {
	case st.previous == nil:
	case !st.handover.isDone(f):
		st.previous.write(ctx, f)
	case len(st.switched) == 0:
		st.switched <- struct{}{}
	}
	if st.current != nil {
		st.current.write(ctx, f)
	}
	_, local := st.current.(*publisher)
	return !local || st.previous != nil || f.Format.Codec != frames.H264
}

// open opens a session on the room's owner. The current one, if any, becomes the previous.
func (st *stream) open(ctx context.Context, h hello) error {
	s, stages := st.service, st.service.cfg.Stages
	client, err := stages.Authorize(ctx, st.request, auth.Publish)
	if err != nil {
		return err
	}
	if st.account == nil {
		st.account, err = s.cfg.Memory.Admit(client.Owner(), memory.Sessions, connectionSize)
		if err != nil {
			return err
		}
	}
	st.mu.Lock()
	h.Request, h.Handover, h.Video, h.Original = st.request, st.current != nil, st.hasVideo, true
	st.mu.Unlock()
	return stages.Place(ctx, placement.Offer{Room: client.Room, Publication: client.Publication}, func(ctx context.Context, node string) (err error) {
		var next sink
		switch {
		case h.Handover && node == st.node: // the room is back
			return nil
		case node == stages.Node.ID:
			next, err = s.admit(ctx, client, h)
		default:
			next, err = forward(ctx, stages.Node.Registry.Transport(), st.account, node, h)
		}
		if err != nil {
			return err
		}
		st.previousNode, st.node = st.node, node
		st.forwarded.Store(node != stages.Node.ID)
		st.mu.Lock()
		defer st.mu.Unlock()
		if len(st.switched) > 0 { // of an earlier move
			<-st.switched
		}
		st.previous, st.current, st.handover = st.current, next, handover{start: h.cue(), end: h.cue()}
		return nil
	})
}

// endHandover closes one of the two sinks of a move at once. It keeps the one that viewers receive, and
// reports whether that is the previous one.
func (st *stream) endHandover() (isCanceled bool) {
	st.mu.Lock()
	isCanceled = !st.handover.started
	if isCanceled {
		st.previous, st.current, st.node = st.current, st.previous, st.previousNode
		st.handover = handover{started: true, done: true}
	}
	st.mu.Unlock()
	st.forwarded.Store(st.node != st.service.cfg.Stages.Node.ID)
	st.drop(&st.previous, diagnosis.CauseReplaced)
	return isCanceled
}

// admit opens the session of an authorized client on this node.
func (s *Service) admit(ctx context.Context, c admit.Client, h hello) (p *publisher, err error) {
	c.Resumed, c.Query = h.Resumed, h.Query
	err = s.cfg.Stages.Open(ctx, c, func(labels session.Labels) (err error) {
		if p, err = s.openPublisher(labels, c.Remote, nil); err == nil {
			p.cue, p.media.keepsOriginal = h.cue(), s.cfg.OriginalAudio
		}
		return err
	})
	if err == nil && !s.cfg.Stages.Gate.Access.Enabled() && s.mayNameApplication(c.Request) {
		p.mayBeMisplaced.Store(true)
		s.cfg.Log.Info("an encoder's stream key is ignored", "room", c.Room, "why", explainRoom(c.Room))
	}
	return p, err
}

// drop closes and removes one of the sinks, if it exists, and returns the cause that it ended with.
func (st *stream) drop(s *sink, c diagnosis.Cause) diagnosis.Cause {
	st.mu.Lock()
	old := *s
	*s = nil
	st.mu.Unlock()
	if old == nil {
		return c
	}
	c = old.close(c)
	if c == diagnosis.CauseKicked { // whichever of its sessions the moderator saw
		st.kicked = true
	}
	return c
}

// follow keeps the stream on its room's owner until ctx is done or its session ends for good.
func (st *stream) follow(ctx context.Context) diagnosis.Cause {
	n := st.service.cfg.Stages.Node
	ticker := time.NewTicker(ownerInterval)
	defer ticker.Stop()
	if !n.Clustered() {
		ticker.Stop()
	}
	var query url.Values         // not nil once the current node has asked for a move
	var previousQuery url.Values // the same of the previous node
	var nextMove time.Time
	for !st.kicked {
		var previousEnded <-chan struct{}
		if st.previous != nil {
			previousEnded = st.previous.ended()
		}
		select {
		case <-ctx.Done():
			return diagnosis.CauseDrained
		case <-st.switched:
			st.drop(&st.previous, diagnosis.CauseReplaced)
		case <-previousEnded:
			st.drop(&st.previous, diagnosis.CauseReplaced)
		case query = <-st.current.asked():
		case <-st.current.ended():
			c := st.drop(&st.current, diagnosis.CauseInternal)
			lost := c == diagnosis.CauseNodeLost || c == diagnosis.CauseSuperseded || c == diagnosis.CauseDrained && st.node != n.ID
			query = nil
			if !lost || !st.resume(ctx) {
				return c
			}
		case now := <-ticker.C:
			owner, owned := n.Registry.Owner(st.request.Room)
			switch member, _ := n.Member(st.node); {
			case st.node != n.ID && !n.Alive(st.node):
				st.drop(&st.current, diagnosis.CauseNodeLost)
				query = nil
				if !st.resume(ctx) {
					return diagnosis.CauseNodeLost
				}
			case !owned, owner.Node == st.node, now.Before(nextMove):
			case st.previous != nil: // it has moved again, and its owner would keep the previous session and end the current one
				if st.endHandover() {
					query = previousQuery
				}
			case query == nil && member.State == cluster.Draining: // it asks when the session's turn has come
			case st.open(ctx, hello{Resumed: true, Query: query}) == nil:
				previousQuery, query = query, nil
			default: // the relay carries the stream to the owner meanwhile
				nextMove = time.Now().Add(moveInterval)
			}
		}
	}
	return diagnosis.CauseKicked
}

// resume replaces a session that was lost with its node, and reports whether it has.
func (st *stream) resume(ctx context.Context) bool {
	cfg := &st.service.cfg
	st.drop(&st.previous, diagnosis.CauseReplaced)
	if st.kicked {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	for {
		err := st.open(limited, hello{Resumed: true})
		if err == nil {
			return true
		}
		t, _ := cfg.Stages.ProblemOf(err)
		if t.Status == http.StatusUnauthorized || t.Status == http.StatusForbidden || retry.Sleep(limited, ownerInterval) != nil {
			if ctx.Err() == nil {
				cfg.Log.Warn("encoder disconnected: no node takes its stream", "room", st.request.Room, "problem", t.Name, "err", err)
			}
			return false
		}
	}
}
