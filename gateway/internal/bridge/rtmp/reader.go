package rtmp

import (
	"io"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// reader returns the frames of an accepted encoder. Metadata is often missing or wrong, so it only
// serves to report missing audio.
type reader struct {
	conn   *conn
	stream uint32 // the ID of the message stream
	batch  func(time.Duration)
	audio  audioTrack
	video  videoTrack
	clock  clock

	lastBody   []byte // the message of the last frame, unless it is large
	namedAudio bool   // by the metadata

	aggregate cursor // the remaining tags of an aggregate message
	offset    uint32 // from their times to the stream's
}

var (
	_ bridge.Announcer = (*reader)(nil)
	_ bridge.Batcher   = (*reader)(nil)
	_ bridge.Explainer = (*reader)(nil)
	_ bridge.Recycler  = (*reader)(nil)
	_ bridge.Selector  = (*reader)(nil)
)

// Read treats a peer that sends messages but no frames as silent.
func (r *reader) Read() (bridge.Frame, error) {
	r.lastBody = nil
	// Frames may still be buffered if this fails for a closed socket.
	_ = r.conn.socket.SetReadDeadline(time.Now().Add(bridge.SilenceTimeout))
	for {
		m, err := r.next()
		if err != nil {
			return bridge.Frame{}, err
		}
		f, err := r.decode(m)
		switch {
		case err != nil:
			return bridge.Frame{}, err
		case len(f.Data) > bridge.MaxFrameSize:
			return bridge.Frame{}, errFrameSize
		case len(f.Data) > 0:
			f.DTS = r.clock.extend(m.time)
			f.PTS += f.DTS
			if cap(m.body) <= bufferSize {
				r.lastBody = m.body
			}
			return f, nil
		}
	}
}

var errFrameSize = malformed("a frame is larger than %d MiB", bridge.MaxFrameSize>>20)

func (r *reader) Close() error { return r.conn.socket.Close() }

// connectionSize is the bytes that a connection holds between frames: its read buffer, a spare one,
// and as much again for its chunk streams and the records of TLS.
const connectionSize = 3 * bufferSize

// Announced implements bridge.Announcer, by the sequence headers.
func (r *reader) Announced() bridge.Tracks {
	return bridge.Tracks{Audio: r.audio.format != nil || r.namedAudio, Video: r.video.format != nil}
}

// Dropped implements bridge.Selector.
func (r *reader) Dropped() bridge.Tracks {
	return bridge.Tracks{Audio: r.audio.hasDropped, Video: r.video.hasDropped}
}

// batchInterval is how much later the sound of an unwatched stream's first viewer can start.
const batchInterval = bridge.MaxBatch

// Batch implements bridge.Batcher.
func (r *reader) Batch() time.Time {
	until := bridge.Align(time.Now().Add(batchInterval), batchInterval)
	r.batch(time.Until(until))
	return until
}

// Recycle implements bridge.Recycler.
func (r *reader) Recycle() {
	if chunks := &r.conn.chunks; cap(r.lastBody) > cap(chunks.spare) {
		chunks.spare = r.lastBody
	}
}

// Explain implements bridge.Explainer.
func (r *reader) Explain(text string) {
	r.conn.sendLast(statusMessage(r.stream, "error", codeRejected, text))
}

// Meter implements bridge.Reader.
func (r *reader) Meter(report func(change int)) {
	r.conn.chunks.report = report
	report(connectionSize)
	for _, s := range r.conn.chunks.streams {
		report(s.start.Cap())
	}
}

// Release implements bridge.Reader.
func (r *reader) Release() {
	for _, s := range r.conn.chunks.streams {
		r.conn.chunks.release(s)
	}
}

// decode returns a frame whose PTS is relative to the message, or one without data.
func (r *reader) decode(m message) (bridge.Frame, error) {
	switch {
	case len(m.body) == 0:
		return bridge.Frame{}, nil
	case m.kind == typeAudio:
		return r.audio.decode(m.body)
	case m.kind == typeVideo:
		return r.video.decode(m.body)
	case m.kind == typeData:
		r.readMetadata(m.body)
	}
	cmd, err := m.command()
	switch cmd.name {
	case "FCUnpublish", "closeStream":
		r.awaitDeleteStream()
		err = io.EOF
	case "deleteStream":
		err = io.EOF
	}
	return bridge.Frame{}, err
}

// awaitDeleteStream reads the last commands of a peer that has ended its stream, for at most
// closeTimeout. If the connection closed first, ffmpeg would fail to write them and report an error.
func (r *reader) awaitDeleteStream() {
	_ = r.conn.socket.SetReadDeadline(time.Now().Add(closeTimeout)) // next reports a closed socket
	for {
		m, err := r.next()
		if err != nil {
			return
		}
		if cmd, _ := m.command(); cmd.name == "deleteStream" {
			return
		}
	}
}

// readMetadata ignores other data, and any that is malformed.
func (r *reader) readMetadata(body []byte) {
	values, _ := decodeAMF(body)
	if n := len(values); n >= 2 && values[n-2] == "onMetaData" {
		properties, _ := values[n-1].(object)
		r.namedAudio = slices.ContainsFunc(properties, func(p property) bool {
			number, _ := p.value.(float64)
			return p.name == "audiocodecid" && number > 0
		}) || properties.text("audiocodecid") != ""
	}
}

// next returns the next message, and the audio and video in an aggregate message one by one
// (section 7.1.6).
func (r *reader) next() (message, error) {
	for {
		if len(r.aggregate.rest) > 0 {
			m := readSubmessage(&r.aggregate)
			if r.aggregate.failed {
				return m, malformed("truncated aggregate message")
			}
			m.time += r.offset
			if m.kind == typeAudio || m.kind == typeVideo {
				return m, nil
			}
			continue
		}
		m, err := r.conn.receive()
		if err != nil || m.kind != typeAggregate {
			return m, err
		}
		r.aggregate = cursor{rest: m.body}
		r.offset = m.time - readSubmessage(&cursor{rest: m.body}).time
	}
}

// readSubmessage copies the body, so that a small frame in a queue does not retain a large message.
func readSubmessage(c *cursor) message {
	kind, size, low, high := c.number(1), c.number(3), c.number(3), c.number(1)
	c.bytes(3) // stream ID
	m := message{kind: byte(kind), time: uint32(high<<24 | low), body: append([]byte(nil), c.bytes(size)...)}
	c.bytes(min(4, len(c.rest))) // back pointer
	return m
}

// clock turns wrapping timestamps into times.
type clock struct {
	started bool
	last    int64 // in milliseconds
}

// extend returns the nearest time that equals t in 31 bits: RTMP has 32, but encoders that
// write FLV first wrap at its sign bit.
func (c *clock) extend(t uint32) time.Duration {
	if !c.started {
		c.started, c.last = true, int64(t)
	}
	c.last += int64(int32((t-uint32(c.last))<<1) >> 1)
	return time.Duration(c.last) * time.Millisecond
}
