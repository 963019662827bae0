package sse

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Errors returned for stream requests.
var (
	ErrNoStream       = errors.New("sse: no such event stream")
	ErrTooManyStreams = errors.New("sse: too many event streams")
)

const (
	maxStreams = 4  // per session, not counting the stream of the Link URL
	maxQueue   = 64 // queued events per stream
)

// Session holds the event streams of one session. Events are not even encoded while
// there is no stream, which is the case for most sessions.
type Session struct {
	Types []Type // supported event types, in the order of the Link header
	// States are the types of which only the newest event matters.
	States []Type
	Gauge  *Gauge // optional
	// Opened, if not nil, is called when a stream is opened, before it is read.
	Opened func()

	// mu guards the fields below and the streams. No callback is made with it held.
	mu       sync.Mutex
	ended    bool
	last     uint64 // ID of the newest event
	retained []retainedEvent
	streams  map[string]*stream // by secret; "" is the stream of the Link URL
}

// Gauge is a state that is polled periodically while a client is reading.
type Gauge struct {
	Type Type
	Look func() any // returns the event's data
}

// retainedEvent is an event that is replayed to new streams.
type retainedEvent struct {
	kind Type
	data any
}

func (s *Session) isState(t Type) bool {
	return slices.Contains(s.States, t) || s.Gauge != nil && s.Gauge.Type == t
}

// Stand is like Emit, but also retains the event, so that streams opened later begin
// with it. It replaces a retained event of the same type.
func (s *Session) Stand(kind Type, data any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(kind)
	s.retained = append(s.retained, retainedEvent{kind, data})
	return s.put(kind, data)
}

// Clear is like Emit, but first discards the retained events of the types in ended.
func (s *Session) Clear(kind Type, data any, ended ...Type) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range ended {
		s.forget(t)
	}
	return s.put(kind, data)
}

// Heard reports whether the session has any stream. If it has none, Heard discards the
// retained event of the given type, which the caller will not keep up to date.
func (s *Session) Heard(kind Type) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.streams) == 0 {
		s.forget(kind)
	}
	return len(s.streams) > 0
}

func (s *Session) forget(kind Type) {
	s.retained = slices.DeleteFunc(s.retained, func(o retainedEvent) bool { return o.kind == kind })
}

// Read reports whether a client is currently reading a stream that includes the given
// type.
func (s *Session) Read(kind Type) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.streams {
		if x.reader != nil && slices.Contains(x.types, kind) {
			return true
		}
	}
	return false
}

// put queues an event on all streams, if there are any. The caller must hold mu.
func (s *Session) put(kind Type, data any) error {
	if s.ended || len(s.streams) == 0 {
		return nil
	}
	e, err := newEvent(s.last+1, kind, data)
	if err != nil {
		return err
	}
	s.last++
	for _, x := range s.streams {
		x.put(e)
	}
	return nil
}

// open creates a stream for the given types, which begins with the retained events.
func (s *Session) open(types []Type) (secret string, err error) {
	s.mu.Lock()
	named := len(s.streams)
	if s.streams[""] != nil {
		named--
	}
	switch {
	case s.ended:
		err = session.ErrNotFound
	case named >= maxStreams:
		err = ErrTooManyStreams
	default:
		secret = strings.ToLower(rand.Text() + rand.Text()) // as strong as the secret of the session URL
		_, err = s.add(secret, types)
	}
	s.mu.Unlock()
	if err == nil && s.Opened != nil {
		s.Opened()
	}
	return secret, err
}

// openLink returns the stream of the Link URL, creating it on first use.
func (s *Session) openLink() (x *stream, err error) {
	s.mu.Lock()
	x = s.streams[""]
	switch {
	case s.ended:
		err = session.ErrNotFound
	case x == nil:
		x, err = s.add("", s.Types)
	}
	s.mu.Unlock()
	if err == nil && s.Opened != nil {
		s.Opened()
	}
	return x, err
}

// add creates a stream. The caller must hold mu.
func (s *Session) add(secret string, types []Type) (*stream, error) {
	x := &stream{session: s, types: slices.Clone(types), sent: s.last}
	for _, first := range s.retained {
		e, err := newEvent(s.last+1, first.kind, first.data)
		if err != nil {
			return nil, err
		}
		s.last++
		x.put(e)
	}
	if s.streams == nil {
		s.streams = make(map[string]*stream)
	}
	s.streams[secret] = x
	return x, nil
}

// stream returns the stream with the given secret, or ErrNoStream.
func (s *Session) stream(secret string) (*stream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.streams[secret]; x != nil && secret != "" {
		return x, nil
	}
	return nil, ErrNoStream
}

// closeStream ends and removes a stream.
func (s *Session) closeStream(secret string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.streams[secret]
	if x == nil || secret == "" {
		return ErrNoStream
	}
	delete(s.streams, secret)
	x.queue = nil
	x.end()
	return nil
}

// End ends all streams after their queued events.
func (s *Session) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, x := range s.streams {
		x.end()
	}
	s.streams = nil
}

// Reconnect asks the client to move to a new session. notified reports whether a client
// is reading the event now; if not, the next reader gets it.
func (s *Session) Reconnect(to Move) (notified bool, err error) {
	if err := s.Stand(Reconnect, to); err != nil {
		return false, err
	}
	return s.Read(Reconnect), nil
}
