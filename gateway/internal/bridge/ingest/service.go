// Package ingest publishes the frames of other protocols in rooms.
//
// The entry node has the encoder's connection. It repairs times and keyframes, and passes the
// frames to a sink on the room's owner, which has the session and converts the audio. When the
// owner changes, only the sink is replaced, so the encoder stays connected (ADR 85).
package ingest

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/admit"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Config configures a Service.
type Config struct {
	Stages     *admit.Stages
	RPC        *noderpc.RPC
	Rooms      *sfu.Rooms
	Sessions   *session.Table
	FFmpeg     *ffmpeg.Tool
	Transcoder *transcode.Service
	Memory     *memory.Ledger
	// AwaitRecorders is record.Service.AwaitRecorders.
	AwaitRecorders func(ctx context.Context, room string, started bool)
	// MarkAudioLoss is recording.Archive.MarkAudioLoss. It may be nil.
	MarkAudioLoss func(room, publication, session string, intact *sfu.Track)
	// MarkDroppedTrack is recording.Archive.MarkDroppedTrack. It may be nil.
	MarkDroppedTrack func(room, publication, session, kind string)

	AudioBitrate  int  // of converted audio, in bit/s
	OriginalAudio bool // AAC is kept, and converted only on demand
	RepairBFrames bool
	Log           *slog.Logger
}

// Service serves the encoders that are connected to this node, and those that other nodes
// forward to it. It is safe for concurrent use.
type Service struct {
	cfg      Config
	names    names
	refusals refusals
	serving  sync.WaitGroup // calls of Serve and receive

	mu       sync.Mutex // guards the fields below
	closed   bool
	streams  map[*stream]struct{}
	received map[string]chan<- url.Values // by session ID; see Reconnect
}

// New returns a Service and registers its RPC handler.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, streams: map[*stream]struct{}{}, received: map[string]chan<- url.Values{}}
	cfg.RPC.HandleStream("POST "+forwardPath, s.receive)
	return s
}

// locked calls change with s.mu held.
func (s *Service) locked(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// enter counts a call in s.serving and registers its stream, if any. It reports false after Close.
func (s *Service) enter(st *stream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.serving.Add(1)
	if st != nil {
		s.streams[st] = struct{}{}
	}
	return true
}

// Serve refuses an encoder, or publishes its stream until that ends.
func (s *Service) Serve(ctx context.Context, e bridge.Encoder) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := e.Request()
	st := &stream{service: s, request: r, cancel: cancel, switched: make(chan struct{}, 1)}
	err := problem.New("stopping")
	if s.enter(st) {
		err = st.run(ctx, e)
		s.locked(func() { delete(s.streams, st) })
		s.serving.Done()
	}
	if errors.Is(err, context.Canceled) {
		err = problem.New("stopping")
	}
	if err != nil {
		s.refuse(e, err)
	}
}

// Reconnect asks the entry node of a session to move it to the room's owner. It reports false
// if no other node forwards the session. Only the query of the URL is used.
func (s *Service) Reconnect(id, to string) (notified bool, err error) {
	u, err := url.Parse(to)
	if err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.received[id] <- u.Query():
	default:
	}
	return s.received[id] != nil, nil
}

// Forwarded returns the encoders that are connected here but have their sessions on another node.
func (s *Service) Forwarded() (encoders []drain.Forwarded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for st := range s.streams {
		if st.forwarded.Load() {
			encoders = append(encoders, drain.Forwarded{Room: st.request.Room, Disconnect: st.cancel})
		}
	}
	return encoders
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	var n int
	s.locked(func() { n = len(s.streams) })
	metrics.Gauge(out, "sluice_ingest_encoders", "RTMP and SRT encoders that are connected to this node.", n)
	metrics.Gauge(out, "sluice_ingest_forwarded", "RTMP and SRT encoders whose frames this node forwards to another.", len(s.Forwarded()))
}

// Close disconnects all encoders and waits for them. Call it after the sessions have been closed.
func (s *Service) Close() {
	s.locked(func() {
		s.closed = true
		for st := range s.streams {
			st.cancel()
		}
	})
	s.serving.Wait()
}
