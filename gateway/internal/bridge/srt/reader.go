package srt

import (
	"io"
	"net"
	"os"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
)

// reader implements bridge.Reader. Packets that yield no frame count as silence.
type reader struct {
	from     *receiver
	demuxer  ts.Demuxer
	silence  *time.Timer
	reported int   // bytes of demuxer
	err      error // returned after the remaining frames
}

var (
	_ bridge.Announcer = (*reader)(nil)
	_ bridge.Counter   = (*reader)(nil)
	_ bridge.Selector  = (*reader)(nil)
)

func (r *reader) Read() (bridge.Frame, error) {
	if r.silence == nil {
		r.silence = time.NewTimer(bridge.SilenceTimeout)
	}
	r.silence.Reset(bridge.SilenceTimeout)
	for !isClosed(r.from.closed) {
		if f, ok := r.demuxer.Next(); ok {
			return f, nil
		}
		if r.err != nil {
			return bridge.Frame{}, r.err
		}
		select {
		case p, ok := <-r.from.out:
			if ok {
				r.err = r.demuxer.Write(p.Data())
				p.Decommission()
				r.from.account(&r.reported, r.demuxer.Size())
			} else {
				r.err = r.demuxer.End(io.EOF)
			}
		case <-r.silence.C:
			r.err = r.demuxer.End(os.ErrDeadlineExceeded)
		}
	}
	return bridge.Frame{}, net.ErrClosed
}

// Announced implements bridge.Announcer, by the program map.
func (r *reader) Announced() bridge.Tracks { return r.demuxer.Announced() }

// Dropped implements bridge.Selector.
func (r *reader) Dropped() bridge.Tracks { return r.demuxer.Dropped() }

// Packets implements bridge.Counter.
func (r *reader) Packets() bridge.Packets {
	return bridge.Packets{Received: r.from.received.Load(), Lost: r.from.lost.Load(), Recovered: r.from.recovered.Load()}
}

// Meter implements bridge.Reader.
func (r *reader) Meter(report func(change int)) { r.from.report.Store(&report) }

func (r *reader) Close() error {
	r.from.close()
	return nil
}

// Release implements bridge.Reader.
func (r *reader) Release() { r.demuxer = ts.Demuxer{} }
