package sse

import (
	"bytes"
	"slices"
	"strconv"
)

// stream is one event stream of a session, with at most one reader at a time. Its
// fields are guarded by Session.mu.
type stream struct {
	session *Session
	types   []Type

	// queue holds the newest events, including sent ones, so that a client can resume
	// with Last-Event-ID.
	queue     []event
	sent      uint64  // ID of the last event sent
	lastGauge []byte  // data of the last Gauge event, or nil
	reader    *reader // current reader, or nil
	ended     bool
}

// reader is a request that is attached to a stream.
type reader struct {
	replaced chan struct{} // closed when another reader attaches
	wake     chan struct{} // capacity 1; signals new events
}

// put queues an event if the stream subscribes to its type. The caller must hold
// Session.mu.
func (s *stream) put(e event) {
	if s.ended || !slices.Contains(s.types, e.kind) {
		return
	}
	if s.session.isState(e.kind) {
		s.queue = slices.DeleteFunc(s.queue, func(o event) bool { return o.kind == e.kind && o.id > s.sent })
	}
	if len(s.queue) == maxQueue {
		s.queue = slices.Delete(s.queue, 0, 1)
	}
	s.queue = append(s.queue, e)
	s.wakeReader()
}

// end ends the stream after its queued events. The caller must hold Session.mu.
func (s *stream) end() {
	s.ended = true
	s.wakeReader()
}

// wakeReader wakes the current reader, never a replaced one.
func (s *stream) wakeReader() {
	if s.reader == nil {
		return
	}
	select {
	case s.reader.wake <- struct{}{}:
	default:
	}
}

// attach makes the caller the stream's reader, replacing the current one. The caller
// must call next before it waits. The stream resumes after lastID, the client's
// Last-Event-ID, if that is valid.
func (s *stream) attach(lastID string) *reader {
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.reader != nil {
		close(s.reader.replaced)
	}
	s.reader = &reader{replaced: make(chan struct{}), wake: make(chan struct{}, 1)}
	if id, err := strconv.ParseUint(lastID, 10, 64); err == nil && id <= s.session.last {
		s.sent = id
	}
	return s.reader
}

// detach removes t if it is still the stream's reader.
func (s *stream) detach(t *reader) {
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.reader == t {
		s.reader = nil
	}
}

// next returns the unsent events, the ID of the last of them, and whether the reader
// should stop afterwards.
func (s *stream) next(t *reader) (text []byte, upTo uint64, last bool) {
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.reader != t {
		return nil, 0, true
	}
	for _, e := range s.queue {
		if e.id > s.sent {
			text = append(text, e.text...)
			upTo = e.id
		}
	}
	return text, upTo, s.ended
}

// markSent records that the reader has sent the events up to the given ID.
func (s *stream) markSent(t *reader, upTo uint64) {
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.reader == t {
		s.sent = upTo
	}
}

// hasGauge reports whether the stream subscribes to the session's gauge.
func (s *stream) hasGauge() bool {
	return s.session.Gauge != nil && slices.Contains(s.types, s.session.Gauge.Type)
}

// pollGauge reads the session's gauge and queues an event if the value has changed for
// this stream.
func (s *stream) pollGauge() error {
	g := s.session.Gauge
	data := g.Look()
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.ended {
		return nil
	}
	e, err := newEvent(s.session.last+1, g.Type, data)
	if err != nil {
		return err
	}
	_, encoded, _ := bytes.Cut(e.text, []byte("\ndata: "))
	if bytes.Equal(s.lastGauge, encoded) {
		return nil
	}
	s.lastGauge = encoded
	s.session.last++
	s.put(e)
	return nil
}
