package ingest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// maxLead is how far a stream over TCP may be ahead of real time, so that a file that is sent at
// full speed plays at its own. An RTSP server may begin with all frames since its last keyframe.
var maxLead = map[string]time.Duration{bridge.RTMP: 2 * time.Second, bridge.RTSP: 15 * time.Second}

// copyFrames passes the frames of r to write, with continuous times and complete keyframes, and
// returns the error that ended the stream.
func copyFrames(ctx context.Context, r *meteredReader, protocol string, repair clockRepair, write func(bridge.Frame), log *slog.Logger) error {
	defer r.Release()
	announcer, _ := r.Reader.(bridge.Announcer)
	selector, _ := r.Reader.(bridge.Selector)
	counter, _ := r.Reader.(bridge.Counter)
	var sets parameterSets
	var setsSize int // as charged
	lead, paced := maxLead[protocol]
	began := time.Now()
	times := timeline{began: began}
	deliver := func(f bridge.Frame) {
		now := time.Now()
		isNew := repair.place(&f, now)
		// An encoder whose clock is up to 0.2 % fast must not fall ever further behind.
		if wait := (f.DTS-origin)/1000*998 - lead - now.Sub(began); paced && wait > 0 {
			_ = retry.Sleep(ctx, wait) // the caller closes r when ctx is done
		}
		if isNew {
			write(f)
		}
		r.hold(-len(f.Data))
	}
	halts := haltRepair{minHalt: minHalts[protocol]}
	defer halts.release(deliver)
	for {
		f, err := r.Read()
		size := len(f.Data)
		r.hold(size)
		if err == nil {
			if err = sets.complete(&f); err != nil {
				err = fmt.Errorf("%w: %w", bridge.ErrMalformed, err)
			}
		}
		if errors.Is(err, bridge.ErrMalformed) {
			log.Info("stream is malformed", "err", err)
		}
		if err != nil {
			return err
		}
		if announcer != nil {
			f.Announced = announcer.Announced()
		}
		if selector != nil {
			f.Dropped = selector.Dropped()
		}
		if counter != nil {
			f.Packets = counter.Packets()
		}
		r.account.Add(int64(sets.size() - setsSize))
		setsSize = sets.size()
		now := time.Now()
		times.place(&f, now)
		if len(f.Data) != size {
			r.hold(len(f.Data) - size)
		}
		halts.pass(f, now.Sub(began), deliver)
	}
}

// causeOf returns the cause for an error of copyFrames.
func causeOf(err error) diagnosis.Cause {
	switch {
	case errors.Is(err, bridge.ErrMalformed):
		return diagnosis.CauseMalformed
	case errors.Is(err, bridge.ErrNoKeyframe):
		return diagnosis.CauseNoKeyframe
	case errors.Is(err, os.ErrDeadlineExceeded):
		return diagnosis.CauseSilent
	}
	return diagnosis.CausePeerClosed
}
