package ingest

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// statusInterval is how often a source reports its status.
const statusInterval = time.Second

// SourceStatus describes a source that has a session.
type SourceStatus struct {
	OnAir bool // viewers get its frames
	Cause diagnosis.Cause
	Err   error // of its Reader, if that has ended the session
}

// Pull publishes a source's frames on this node until they end or ctx is done, and closes r. The
// labels are those of a gate.Pass. It calls report when the source goes on air, and every second. It
// returns the last status, or why the room refused the source.
func (s *Service) Pull(ctx context.Context, labels session.Labels, r bridge.Reader, report func(SourceStatus)) (SourceStatus, error) {
	defer func() { _ = r.Close() }()
	var p *publisher
	diagnoser, _ := r.(bridge.Diagnoser)
	err := s.cfg.Stages.Gate.TakePlace(ctx, labels, func() (err error) {
		p, err = s.openPublisher(labels, netip.Addr{}, diagnoser)
		return err
	})
	if err != nil {
		return SourceStatus{}, err
	}
	ctx, stop := p.untilEnded(ctx)
	defer stop()
	var reporting sync.Mutex // keeps the reports in order
	update := func() {
		reporting.Lock()
		defer reporting.Unlock()
		report(SourceStatus{OnAir: p.started.Load(), Cause: trackFault(p.session.Info().Cause)})
	}
	p.onAir, p.media.keepsOriginal = update, s.cfg.OriginalAudio
	if k, ok := r.(bridge.KeyframeRequester); ok {
		p.media.requestKeyframe = k.RequestKeyframe
	}
	metered := meter(r, memory.AccountOf(labels.Value))
	var copying sync.WaitGroup
	var readErr error
	copying.Go(func() {
		log := s.cfg.Log.With("room", labels.Room, "publication", labels.Publication)
		write := batchUnwatched(r, p.media.isUnwatched, func(f bridge.Frame) { p.write(ctx, f) })
		readErr = copyFrames(ctx, metered, labels.Protocol, clockRepair{}, write, log)
		p.finish(causeOf(readErr))
	})
	watchSource(ctx, p, update)
	_ = metered.Close()
	copying.Wait()
	end := SourceStatus{Cause: p.close(diagnosis.CauseDeleted)}
	if end.Cause == causeOf(readErr) {
		end.Err = readErr
	}
	return end, nil
}

// watchSource calls update until the session ends. It closes the session when ctx is done.
func watchSource(ctx context.Context, p *publisher, update func()) {
	ticker := time.NewTicker(statusInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			update()
		case <-p.ended():
			return
		case <-ctx.Done():
			cause := diagnosis.CauseDeleted
			if errors.Is(context.Cause(ctx), gate.ErrGaveWay) {
				cause = diagnosis.CauseOverloaded
			}
			p.session.Close(cause)
			return
		}
	}
}

// trackFault returns the cause of a session if it means that viewers lack a track, and otherwise "".
func trackFault(c diagnosis.Cause) diagnosis.Cause {
	switch c {
	case diagnosis.CauseNoVideo, diagnosis.CauseNoKeyframe, diagnosis.CauseBFrames, diagnosis.CauseNoAudio, diagnosis.CauseAudioCodec:
		return c
	default:
		return ""
	}
}
