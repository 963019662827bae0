package srt

import (
	"io"
	"net"
	"os"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
)

// reader implements bridge.Reader. Packets that yield no frame count as silence.
type reader struct {
	from     *receiver
	demuxer  demuxer
	silence  *time.Timer
	reported int   // bytes of demuxer
	err      error // returned after the remaining frames
}

func (r *reader) Read() (bridge.Frame, error) {
	if r.silence == nil {
		r.silence = time.NewTimer(bridge.SilenceTimeout)
	}
	r.silence.Reset(bridge.SilenceTimeout)
	for !isClosed(r.from.closed) {
		if f, ok := r.demuxer.next(); ok {
			return f, nil
		}
		if r.err != nil {
			return bridge.Frame{}, r.err
		}
		select {
		case p, ok := <-r.from.out:
			if ok {
				r.err = r.demuxer.write(p.Data())
				p.Decommission()
				r.from.account(&r.reported, r.demuxer.size())
			} else {
				r.err = r.demuxer.end(io.EOF)
			}
		case <-r.silence.C:
			r.err = r.demuxer.end(os.ErrDeadlineExceeded)
		}
	}
	return bridge.Frame{}, net.ErrClosed
}

// Announced implements bridge.Announcer, by the program map.
func (r *reader) Announced() (kinds bridge.Tracks) {
	for _, t := range r.demuxer.tracks {
		kinds.Audio, kinds.Video = kinds.Audio || !t.video, kinds.Video || t.video
	}
	return kinds
}

// Meter implements bridge.Metered.
func (r *reader) Meter(report func(change int)) { r.from.report.Store(&report) }

func (r *reader) Close() error {
	r.from.close()
	return nil
}

// Release implements bridge.Releaser.
func (r *reader) Release() { r.demuxer = demuxer{} }
