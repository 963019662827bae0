package ingest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// linger is how long Opus is made after the last demand.
	linger = 30 * time.Second
	// demandInterval is the time between checks of the demand while Opus is made.
	demandInterval = time.Second
	// minBacklog is the delay from which audio counts as overdue.
	minBacklog = 500 * time.Millisecond
)

// conversion is the state of a stream's converter. With an original, it runs only on demand.
type conversion struct {
	current    atomic.Pointer[converter]
	target     atomic.Pointer[track] // where its packets go
	stop       func()
	unfinished atomic.Int64 // the backlog with which the last converter has stopped

	checked, wanted time.Time     // when the demand was last checked, and found
	ended           time.Duration // the time of the last packet of the previous converter
}

// isFailing reports whether ffmpeg has failed and not yet recovered. Any goroutine may call it.
func (c *conversion) isFailing() bool {
	current := c.current.Load()
	return current != nil && current.failing.Load()
}

// backlog is an sfu.TrackConfig.Backlog.
func (c *conversion) backlog() time.Duration {
	current := c.current.Load()
	if current == nil {
		return time.Duration(c.unfinished.Load())
	}
	if waiting := current.waiting(); waiting >= minBacklog {
		return waiting
	}
	return 0
}

// convert passes a frame to the converter, which it starts or stops as necessary. The original
// must not have the frame yet.
func (m *media) convert(ctx context.Context, f bridge.Frame) {
	m.conversion.target.Store(m.audio)
	c := m.conversion.current.Load()
	wanted, since := m.demand(c != nil)
	if !wanted {
		m.stopConverter()
		return
	}
	if c == nil {
		c = m.startConverter(ctx, m.original != nil && since.IsZero())
		if c == nil {
			return
		}
		if !since.IsZero() {
			m.replay(since, f, c.write)
		}
	}
	c.write(f)
}

// demand reports whether Opus is needed, and from when if a recording wants earlier audio.
func (m *media) demand(running bool) (wanted bool, since time.Time) {
	c, now := &m.conversion, time.Now()
	switch {
	case m.original == nil: // also before a handover, so that its viewers hear no gap
		wanted = true
	case m.original.next == 0: // recordings find the stream only after its first frame
	case !running || now.Sub(c.checked) >= demandInterval:
		wanted, since = m.audio.track.InDemand()
		c.checked = now
	}
	if wanted {
		c.wanted = now
	}
	return now.Sub(c.wanted) < linger, since
}

// replay passes on the frames that the original has had since a time, and before the frame next.
// It leaves out those of a mute, and those that have been converted.
func (m *media) replay(since time.Time, next bridge.Frame, write func(bridge.Frame)) {
	original := m.original
	after := original.track.Before(since)
	if after == 0 {
		return
	}
	end := uint32(rtptime.NearestTicks(next.PTS, original.rate))
	for p := original.track.Packet(after + 1); p != nil; p = original.track.Packet(p.Seq + 1) {
		at := next.PTS - rtptime.Duration(int64(int32(end-p.Timestamp)), original.rate)
		if at > m.conversion.ended+opusDuration+opusDelay {
			write(bridge.Frame{Format: next.Format, PTS: at, DTS: at, Data: p.Payload})
		}
	}
}

// startConverter returns nil while the session that this one replaces still has its own.
func (m *media) startConverter(ctx context.Context, skipsBacklog bool) *converter {
	if !m.names.takeConverter(m.name()) {
		return nil
	}
	c := &converter{
		tool: m.cfg.FFmpeg, bitrate: m.cfg.AudioBitrate, skipsBacklog: skipsBacklog, in: make(chan bridge.Frame, converterQueue),
		log:     m.cfg.Log.With("room", m.labels.Room, "publication", m.labels.Publication),
		account: memory.AccountOf(m.labels.Value).Part(memory.Frames),
		dropped: func() { // otherwise a recording would take the gap for a pause
			if t := m.conversion.target.Load(); t != nil {
				t.packets.MarkLoss()
			}
		},
		emit: func(pts time.Duration, packet []byte) {
			if t := m.conversion.target.Load(); t != nil {
				_ = t.write(pts, packet) // the track has been replaced, or receivers see a loss
			}
		},
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	m.conversion.stop = func() {
		cancel()
		running.Wait()
	}
	m.conversion.current.Store(c)
	return c
}

// stopConverter ends the converter, if there is one.
func (m *media) stopConverter() {
	m.conversion.unfinished.Store(int64(m.conversion.backlog()))
	if c := m.conversion.current.Swap(nil); c != nil {
		m.conversion.stop()
		m.conversion.ended = time.Duration(c.emitted.Load())
		c.account.Close()
		m.names.releaseConverter(m.name())
	}
}
