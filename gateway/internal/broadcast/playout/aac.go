package playout

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// maxPending is how much audio an encoder holds before it is full. Its output queue has room for that.
	maxPending = 10 * time.Second
	// maxCorrection is the most silence that an output adds for drift. The other outputs must not get that.
	maxCorrection = 2 * SilenceDuration
	// flushAfter is how far an output goes on without a conversion before that is flushed.
	flushAfter = 200 * time.Millisecond
)

// AACEncoder converts the stream of one output to AAC. Outputs time the packets of a track differently,
// and drop or add some, so it notes where each packet is in the shared conversion, and takes the
// frames from there. Only one goroutine may call its methods.
type AACEncoder struct {
	pool     *AACPool
	room     string
	format   *frames.Track
	silence  AudioFrame
	patience time.Duration
	out      chan AudioFrame

	current *conversion   // of the last packet; may be nil
	used    []*conversion // that, and those of the stretches
	cursor  time.Duration // the position in current after the last frame that is there
	silent  time.Duration // the silence since the last packet

	stretches []stretch     // of the input whose output is due
	end       time.Duration // of the input; 0 before the first frame
	start     time.Duration // of the input
	next      int64         // the number of the next frame, counted from start
}

// stretch is a part of an encoder's input that is contiguous in a conversion.
type stretch struct {
	from, to   time.Duration
	conversion *conversion   // nil for silence that needs none
	shift      time.Duration // from a time to its position
}

// NewEncoder returns an encoder of an AACTrack. The room is charged for ffmpeg, which is restarted
// if it produces nothing for some seconds, plus patience. The caller must Close the encoder.
func (p *AACPool) NewEncoder(room string, format *frames.Track, patience time.Duration) *AACEncoder {
	return &AACEncoder{pool: p, room: room, format: format, silence: Silence(format), patience: patience, out: make(chan AudioFrame, aacQueue)}
}

// Frames returns the output. It has holes where ffmpeg has failed.
func (e *AACEncoder) Frames() <-chan AudioFrame { return e.out }

// Write queues a frame, or drops it if ffmpeg is not reading. It returns false for a frame that
// already has the encoder's format, which the caller uses unchanged.
func (e *AACEncoder) Write(track *frames.Track, f AudioFrame) (taken bool) {
	taken = !SameAudio(track, e.format)
	switch {
	case taken:
		e.update(func() { e.add(track, f) })
	case len(e.used) > 0:
		e.Close()
	}
	return taken
}

// Skip takes a packet that the output leaves out. It is converted in its order for the other outputs.
func (e *AACEncoder) Skip(_ *frames.Track, f AudioFrame) {
	e.update(func() {
		if c := e.current; c != nil && c.key.track == f.Packet.track && len(c.users) > 1 {
			e.locate(f)
		}
	})
}

// IsFull reports whether Write might drop a frame.
func (e *AACEncoder) IsFull() (isFull bool) {
	e.update(func() {
		pending := time.Duration(len(e.out)) * e.silence.Duration
		if len(e.stretches) > 0 {
			pending += e.end - max(e.timeOf(e.next), e.stretches[0].from)
		}
		isFull = pending >= maxPending || e.current != nil && e.current.isFull()
	})
	return isFull
}

// Close drops the output that is due, and stops ffmpeg unless another output uses it. Write starts it again.
func (e *AACEncoder) Close() {
	e.update(func() { e.current, e.stretches = nil, nil })
}

// update makes a change with the pool's lock, and then leaves the conversions that it no longer needs.
func (e *AACEncoder) update(change func()) {
	if e.pool == nil {
		return
	}
	var unused []*conversion
	e.pool.mu.Lock()
	change()
	e.deliver()
	e.used = slices.DeleteFunc(e.used, func(c *conversion) bool {
		if c == e.current || slices.ContainsFunc(e.stretches, func(s stretch) bool { return s.conversion == c }) {
			return false
		}
		c.setUsers(slices.DeleteFunc(c.users, func(other *AACEncoder) bool { return other == e }))
		if len(c.users) == 0 {
			delete(e.pool.conversions, c.key)
			unused = append(unused, c)
		}
		return true
	})
	e.pool.mu.Unlock()
	for _, c := range unused {
		c.stop()
	}
}

func (e *AACEncoder) add(track *frames.Track, f AudioFrame) {
	if e.end == 0 {
		e.start, e.next = f.At, -1 // a decoder needs the frame before the first
	}
	e.end = f.At + f.Duration
	if f.Packet.isSilence() {
		e.silent += f.Duration
	} else {
		e.silent = 0
		e.follow(conversionKey{f.Packet.track, kindOf(track), kindOf(e.format)}, track)
	}
	s := stretch{from: f.At, to: e.end}
	if position, ok := e.locate(f); ok {
		s.conversion, s.shift = e.current, position-f.At
	} else if !f.Packet.isSilence() {
		return
	}
	if n := len(e.stretches); n > 0 && e.stretches[n-1].continuesWith(s) {
		e.stretches[n-1].to = s.to
		return
	}
	e.stretches = append(e.stretches, s)
	e.stretches = slices.DeleteFunc(e.stretches, func(s stretch) bool { return s.to < e.end-2*maxPending })
}

func (s stretch) continuesWith(next stretch) bool {
	return s.to == next.from && s.conversion == next.conversion && s.shift == next.shift
}

// follow makes the conversion of a track the current one.
func (e *AACEncoder) follow(key conversionKey, track *frames.Track) {
	before := e.current
	if before != nil && before.key == key {
		return
	}
	c := e.pool.conversions[key]
	switch {
	case c != nil:
	case before != nil && len(before.users) == 1 && before.key.from == key.from: // the process goes on with the next track
		delete(e.pool.conversions, before.key)
		c, before.key, before.inputs = before, key, nil
		e.pool.conversions[key] = c
	default:
		c = e.pool.start(key, e.room, track, e.format)
	}
	if !slices.Contains(e.used, c) {
		e.used = append(e.used, c)
		c.setUsers(append(c.users, e))
	}
	e.current, e.cursor = c, c.end
}

// locate returns the position of a frame in the current conversion, to which it adds the frame if necessary.
func (e *AACEncoder) locate(f AudioFrame) (position time.Duration, ok bool) {
	c := e.current
	if c == nil {
		return 0, false
	}
	isShared, isLeading := len(c.users) > 1, e.cursor == c.end
	switch {
	case c.has(f, e.cursor):
		position, ok = e.cursor, true
	case f.Packet.isSilence():
		if isLeading && (!isShared || e.silent > maxCorrection) {
			position, ok = c.add(Silence(c.process.from))
		}
	default:
		if isShared || !isLeading {
			position, ok = c.find(f)
		}
		if !ok {
			position, ok = c.add(f)
		}
	}
	if ok {
		e.cursor = position + f.Duration
	}
	return position, ok
}

// timeOf returns the time of a frame of the output.
func (e *AACEncoder) timeOf(number int64) time.Duration {
	return e.start + rtptime.Duration(number*aac.FrameLength, int64(e.format.Rate))
}

// deliver queues the frames that are ready. Each comes from the stretch that has its middle.
func (e *AACEncoder) deliver() {
	for len(e.stretches) > 0 && len(e.out) < cap(e.out) {
		s, f := e.stretches[0], e.silence
		e.next = max(e.next, rtptime.Ticks(s.from-e.start, int64(e.format.Rate))/aac.FrameLength-1) // after a hole
		f.At = e.timeOf(e.next)
		middle := f.At + f.Duration/2
		if middle >= s.to {
			e.stretches = slices.Delete(e.stretches, 0, 1)
			continue
		}
		if c := s.conversion; c != nil {
			data, isDecided := c.output(middle + s.shift)
			if !isDecided {
				if following := c.end - (middle + s.shift); following < AACDelay && e.end-middle > following+flushAfter {
					c.flush()
				}
				return
			}
			f.Data = data
		}
		if f.Data != nil {
			e.out <- f
		}
		e.next++
	}
}
