// Package thumbnail makes small JPEG pictures of live publications.
package thumbnail

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// maxSide is the largest width and height of a thumbnail.
	maxSide = 320
	// reuseTime is how long a picture or an error is served again.
	reuseTime = time.Second
	// keepTime is how long an entry outlives its last request.
	keepTime = 2 * timeout
	// timeout limits one request, including its wait for other requests.
	timeout = 10 * time.Second
	// maxEntries limits the publications that have a picture or a pending request.
	maxEntries = 256
	// maxProcesses limits the ffmpeg processes.
	maxProcesses = 2
)

var errBusy = problem.Newf("transcoder-unavailable", "The node is making too many thumbnails.")

func noPicture(detail string) error {
	return &problem.Error{Type: "thumbnail-unavailable", Detail: detail}
}

// Service makes and caches thumbnails. It is safe for concurrent use.
type Service struct {
	rooms     *sfu.Rooms
	ffmpeg    *ffmpeg.Tool
	decoder   *encoder.Local
	ledger    *memory.Ledger
	log       *slog.Logger
	processes chan struct{} // a semaphore

	mu      sync.Mutex // guards entries and entry.used
	entries map[key]*entry
}

// key includes the session, so that a new publisher never gets its predecessor's picture.
type key struct{ room, publication, session string }

type entry struct {
	room string
	used time.Time
	lock chan struct{} // a semaphore that guards the fields below

	made    time.Time // when jpeg or err was last confirmed
	arrived time.Time // of the frame that jpeg shows
	jpeg    []byte
	err     error
}

// New returns a Service. It does no I/O.
func New(rooms *sfu.Rooms, tool *ffmpeg.Tool, decoder *encoder.Local, ledger *memory.Ledger, log *slog.Logger) *Service {
	return &Service{
		rooms: rooms, ffmpeg: tool, decoder: decoder, ledger: ledger, log: log,
		processes: make(chan struct{}, maxProcesses), entries: map[key]*entry{},
	}
}

// Get returns a recent picture of a publication on this node. The caller must not modify it.
func (s *Service) Get(ctx context.Context, room, publication string) ([]byte, error) {
	if _, err := s.rooms.Info(room); err != nil { // Follow would create the room
		return nil, err
	}
	follower, err := s.rooms.Follow(room)
	if err != nil {
		return nil, err
	}
	defer follower.Close()
	offer, track, err := s.find(follower, publication)
	if err != nil {
		return nil, err
	}
	e := s.entry(key{room, publication, offer.Session})
	if e == nil {
		return nil, errBusy
	}
	jpeg, err := s.refresh(ctx, e, track)
	if _, _, gone := s.find(follower, publication); gone != nil { // muted in the meantime
		return nil, gone
	}
	return jpeg, err
}

// find returns the layer to decode, or the reason why there is none.
func (s *Service) find(f *sfu.Follower, publication string) (offer sfu.Offer, video *sfu.Track, err error) {
	offers := f.Offers()
	i := slices.IndexFunc(offers, func(o sfu.Offer) bool { return o.Publication == publication })
	if i < 0 {
		return offer, nil, sfu.ErrPublicationNotFound
	}
	offer = offers[i]
	_, video = frameio.SelectTracks(offer, maxSide*maxSide*9/16, s.decoder.MaxPixels())
	switch {
	case video == nil:
		err = noPicture("The publisher sends no video.")
	case offer.Muted.Video:
		err = noPicture("The video is muted.")
	}
	return offer, video, err
}

// entry returns the entry of a publication, or nil if there are too many.
func (s *Service) entry(k key) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.entries, func(_ key, e *entry) bool { return now.Sub(e.used) > keepTime })
	e := s.entries[k]
	if e == nil {
		if len(s.entries) >= maxEntries {
			return nil
		}
		e = &entry{room: k.room, lock: make(chan struct{}, 1)}
		s.entries[k] = e
	}
	e.used = now
	return e
}

// refresh returns the entry's picture, after making a new one if it is due. Concurrent
// requests wait for the first.
func (s *Service) refresh(request context.Context, e *entry, track *sfu.Track) ([]byte, error) {
	ctx, cancel := context.WithTimeout(request, timeout)
	defer cancel()
	select {
	case e.lock <- struct{}{}:
		defer func() { <-e.lock }()
	case <-ctx.Done():
		return nil, errBusy
	}
	if time.Since(e.made) < reuseTime {
		return e.jpeg, e.err
	}
	err := s.update(ctx, e, track)
	if ctx.Err() != nil && err != nil {
		return nil, errBusy // not stored, because the next request has more time
	}
	e.made, e.err = time.Now(), s.explain(err)
	if err != nil {
		e.jpeg, e.arrived = nil, time.Time{}
	}
	return e.jpeg, e.err
}

// update stores a picture of the track in e, unless e already shows the same frame.
func (s *Service) update(ctx context.Context, e *entry, track *sfu.Track) error {
	if _, err := s.ffmpeg.Path(); err != nil { // before the publisher is asked for a keyframe
		return err
	}
	account := s.ledger.OpenRoom(e.room, memory.Queues)
	defer account.Close()
	if err := account.Check(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	account.OnEnd(cancel)
	err := s.draw(ctx, e, track, account)
	if account.Ended() {
		return memory.ErrShort
	}
	return err
}

// draw is update with an account.
func (s *Service) draw(ctx context.Context, e *entry, track *sfu.Track, account *memory.Account) error {
	c, err := capture(ctx, track, account)
	if err != nil || c.last().Arrived.Equal(e.arrived) {
		return err
	}
	select {
	case s.processes <- struct{}{}:
		defer func() { <-s.processes }()
	case <-ctx.Done():
		return ctx.Err()
	}
	jpeg, err := s.render(ctx, c)
	if err == nil {
		e.jpeg, e.arrived = jpeg, c.last().Arrived
	}
	return err
}

// explain turns an error into a problem. ffmpeg's own messages go only to the log, because
// they may name files.
func (s *Service) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, memory.ErrShort):
		return problem.Newf("transcoder-unavailable", "The node is short of memory, and the room or its publisher holds the most.")
	case errors.Is(err, errNoKeyframe):
		return noPicture("The publisher has not sent a keyframe yet.")
	case errors.Is(err, encoder.ErrTooLarge):
		return noPicture("The video is larger than --transcode-max-pixels allows.")
	case errors.Is(err, ffmpeg.ErrMissing):
		return problem.Newf("transcoder-unavailable", "ffmpeg is not available.")
	case errors.Is(err, encoder.ErrNoDecoder):
		return problem.Newf("transcoder-unavailable", "ffmpeg lacks a decoder for the publisher's codec.")
	}
	s.log.Warn("a thumbnail could not be made", "err", err)
	return problem.Newf("transcoder-unavailable", "ffmpeg could not decode the video. The node's log has the cause.")
}
