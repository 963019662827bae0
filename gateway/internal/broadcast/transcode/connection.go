package transcode

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	// slowStart is how long starting an encoder may take before the live edge has moved too far.
	slowStart = 500 * time.Millisecond
	// freshKeyframe is the longest cached GOP that is encoded, and not only decoded.
	freshKeyframe = 200 * time.Millisecond
	// Encoding begins this far after the newest cached frame, so that it begins at about
	// the live edge: the time to start ffmpeg, plus the cache's duration divided by the
	// speed of decoding.
	startupLead = 100 * time.Millisecond
	decodeSpeed = 12
)

// connection is a job's source and its encoder, which has been given no frame yet.
type connection struct {
	reader  *frameio.Reader
	backlog []input // from the keyframe to where reader continues
	encoder encoder.Job
	took    time.Duration // to start the encoder
}

func (c connection) close() {
	_ = c.encoder.Close() // the job reports why it has ended
	c.reader.Close()
}

// connect reads the source's cache and starts an encoder for it.
func (j *job) connect(ctx context.Context) (c connection, err error) {
	c.reader, err = frameio.Tap(j.track, j.account)
	if err != nil {
		return c, err
	}
	var format frames.Track
	format, c.backlog, err = j.readBacklog(ctx, c.reader)
	if err == nil {
		spec, began := j.plan.spec(j.codec, format), time.Now()
		spec.Start = j.start
		c.encoder, err = j.service.cfg.Encoders.Start(ctx, j.key.room, j.key.publication, spec)
		c.took = time.Since(began)
	}
	if err != nil {
		c.reader.Close()
	}
	return c, err
}

// readBacklog waits for a keyframe, returns it with the frames that have followed it so
// far, and decides where encoding starts.
func (j *job) readBacklog(ctx context.Context, reader *frameio.Reader) (format frames.Track, backlog []input, err error) {
	tapped := time.Now()
	f, err := reader.Read(ctx)
	if err != nil {
		return format, nil, err
	}
	format = *f.Track
	j.encoderColor = format.Color()
	ready, cancel := context.WithCancel(ctx)
	cancel() // Read then returns only frames that are ready

	j.mu.Lock()
	defer j.mu.Unlock()
	j.progress.hasKeyframe, j.start = true, 0
	j.timeline = timeline{origin: j.service.limits.origin, bFrames: j.plan.source.bFrames, rungs: make([]rungTimeline, len(j.rungs))}
	j.backlog.Set(0)
	var stamps []stamp
	for ; err == nil; f, err = reader.Read(ready) {
		if err := j.checkFormat(f.Track); err != nil {
			return format, nil, err
		}
		s := j.timeline.convert(f)
		stamps, backlog = append(stamps, s), append(backlog, input{s.millis, f.Key, f.Data})
		j.backlog.Add(int64(len(f.Data)))
		if f.Arrived.After(tapped) && (len(backlog) >= maxQueueFrames || j.backlog.Size() > maxQueueBytes) { // a flood must not keep the loop going
			break
		}
	}
	age := time.Since(stamps[0].arrived)
	if cached := min(age, time.Duration(j.timeline.newest-stamps[0].millis)*time.Millisecond); cached > freshKeyframe {
		j.start = j.timeline.newest
		if time.Since(stamps[len(stamps)-1].arrived) < freshKeyframe { // else the next frame may be far off
			j.start += (startupLead + cached/decodeSpeed).Milliseconds()
		}
		j.monitor.grace = cached / 2
	}
	for _, s := range stamps {
		if s.millis >= j.start {
			j.timeline.expect(s)
		}
	}
	return format, backlog, nil
}
