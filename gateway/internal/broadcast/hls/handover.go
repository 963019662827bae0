package hls

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls/packager"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// When a room moves, its new owner fetches the state of the old owner's packager and
// continues the same generation. The old packager stops at that moment and gives its state
// only once, so no URL gets two contents. If the handover fails, a new generation starts.
const (
	pathHandover = "/node/hls/handover"

	handoverTimeout = 5 * time.Second // for the new owner to fetch the state
	handoverAtStop  = time.Second     // how long a stopping node waits for that

	// handoverCopies is how often a state is in memory while it is transferred: gob buffers all of it.
	handoverCopies = 2
)

// takeOver continues the previous owner's stream, once for each change of owner. It returns
// noderpc.ErrNotOwner if this node does not own the room. st.mu is held.
func (o *origin) takeOver(ctx context.Context, st *stream) error {
	n := o.cfg.Node
	if !n.Clustered() {
		return nil
	}
	owner, owned := n.Registry.Owner(st.room)
	if !owned || owner.Node != n.ID {
		return noderpc.ErrNotOwner
	}
	if owner.Epoch == st.epoch {
		return nil
	}
	st.epoch, st.lost = owner.Epoch, time.Time{}
	if owner.Previous == "" || owner.Previous == n.ID || !n.Alive(owner.Previous) {
		return nil
	}
	// The state is lost if this fetch ends with the request that happened to start it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handoverTimeout)
	defer cancel()
	state, err := o.fetchHandover(ctx, owner.Previous, st, owner.Epoch)
	if state != nil {
		o.stop(st)               // left from an earlier ownership
		err = o.start(st, state) //nolint:contextcheck // a packager outlives the request
		// The previous owner may not have obeyed the latest erasure.
		if room, _ := n.Registry.Room(st.room); room.DVR != nil {
			st.erased.CompareAndSwap(nil, &room.DVR.Erased)
		}
	}
	if err != nil {
		o.cfg.Log.Warn("HLS was not taken over, so players must reload", "room", st.room, "node", owner.Previous, "err", err)
	}
	return nil
}

// fetchHandover returns nil and no error if the node has no packager for the room
// and its audience.
func (o *origin) fetchHandover(ctx context.Context, node string, st *stream, epoch uint64) (*packager.Handover, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	account := o.cfg.Memory.OpenRoom(st.room, memory.HLS)
	defer account.Close()
	account.OnEnd(func() { cancel(memory.ErrShort) })
	resp, err := o.cfg.RPC.Get(ctx, node, pathHandover, url.Values{
		"room": {st.room}, "epoch": {strconv.FormatUint(epoch, 10)}, "public": {strconv.FormatBool(st.audience.public)},
		"storage": {st.audience.encode()},
	})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.ContentLength == 0 {
		return nil, nil
	}
	return packager.DecodeHandover(io.TeeReader(resp.Body, handoverMeter{account}))
}

// handoverMeter charges the bytes of a state as they arrive.
type handoverMeter struct{ account *memory.Account }

func (m handoverMeter) Write(b []byte) (int, error) {
	m.account.Add(handoverCopies * int64(len(b)))
	return len(b), m.account.Check()
}

// serveHandover answers fetchHandover.
func (o *origin) serveHandover(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	st := o.lookup(query.Get("room"))
	if st == nil {
		return nil
	}
	epoch, err := strconv.ParseUint(query.Get("epoch"), 10, 64)
	if err != nil {
		return fmt.Errorf("hls: hand over: %w", err)
	}
	// This node must know of the move first, or its next request would start a new packager.
	if owner, _ := o.cfg.Node.Registry.Owner(st.room); owner.Epoch < epoch {
		if err := o.cfg.Node.Registry.Sync(r.Context()); err != nil {
			return err
		}
	}
	defer o.release(st, epoch) // after the write, for which a stopping node waits
	sameAudience := query.Get("public") == strconv.FormatBool(st.audience.public)
	sameAudience = sameAudience && query.Get("storage") == st.audience.encode()
	if state := o.freeze(st, epoch); state != nil && sameAudience && o.isWanted(st) {
		return o.sendHandover(w, st.room, state)
	}
	return nil
}

// sendHandover writes a state, unless its room has to give way. The write ends by handoverTimeout,
// when the other node gives up.
func (o *origin) sendHandover(w http.ResponseWriter, room string, state *packager.Handover) error {
	account := o.cfg.Memory.OpenRoom(room, memory.HLS)
	defer account.Close()
	account.Set(handoverCopies * state.Size())
	if err := account.Check(); err != nil {
		return fmt.Errorf("hls: hand over: %w", err)
	}
	_ = state.Encode(w) // the other node reports a failure
	_ = http.NewResponseController(w).Flush()
	return nil
}

// freeze stops a packager that is older than the epoch, and returns its state.
func (o *origin) freeze(st *stream, epoch uint64) *packager.Handover {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.packager == nil || st.epoch >= epoch {
		return nil
	}
	defer o.stop(st)
	return st.packager.Handover()
}

// release removes a stream that was handed over, unless the room has come back.
func (o *origin) release(st *stream, epoch uint64) {
	st.mu.Lock()
	current := st.epoch >= epoch
	st.mu.Unlock()
	if !current {
		o.remove(st)
	}
}

// isAbandoned reports whether the stream's room left this node handoverTimeout ago.
func (o *origin) isAbandoned(st *stream, now time.Time) bool {
	if o.cfg.Node.Owns(st.room) {
		return false
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.lost.IsZero() {
		st.lost = now
	}
	return now.Sub(st.lost) >= handoverTimeout
}

// awaitHandovers gives the new owners of moved rooms time to fetch their state.
func (o *origin) awaitHandovers() {
	moved := func(st *stream) bool {
		_, remote := o.cfg.Node.RemoteOwner(st.room)
		return remote
	}
	for deadline := time.Now().Add(handoverAtStop); slices.ContainsFunc(o.list(), moved) && time.Now().Before(deadline); {
		time.Sleep(retryInterval)
	}
}
