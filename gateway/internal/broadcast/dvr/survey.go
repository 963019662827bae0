package dvr

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

const (
	// Requests reuse a survey for surveyLifetime for each page of its listing, because listings cost money.
	surveyLifetime = 20 * time.Second
	listingPage    = 1000 // objects
	// surveyWait is how long a request waits for a new survey.
	surveyWait = 8 * time.Second
)

// survey is the result of listing the whole store. It is shared and must not be modified.
type survey struct {
	began   time.Time
	err     error
	objects int
	chunks  inventory
	strays  map[localChunk]bool // media whose index may never have been uploaded
	markers []marker
	raises  []raiseNote
}

// surveyor lists the store for one caller after another. A listing outlasts the request that has
// started it, so that a later one gets the result. It is safe for concurrent use.
type surveyor struct {
	store    *objectstore.Store
	clock    *clockguard.Guard
	requests chan surveyRequest
	latest   atomic.Pointer[survey] // nil if there is none, or this node has changed the store since
}

type surveyRequest struct {
	mayReuse bool
	reply    chan<- *survey // capacity 1
}

func (s *surveyor) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-s.requests:
			found := s.latest.Load()
			if found == nil || !request.mayReuse || !found.isRecent() {
				found = s.list(ctx)
				s.latest.Store(found)
			}
			request.reply <- found
		}
	}
}

func (s *survey) isRecent() bool {
	if s.err != nil {
		return time.Since(s.began) < failureLifetime
	}
	return time.Since(s.began) < min(surveyLifetime*time.Duration(1+s.objects/listingPage), storeInterval)
}

// fresh returns a survey that begins after the call.
func (s *surveyor) fresh(ctx context.Context) (*survey, error) { return s.ask(ctx, false) }

// recent returns a survey that is recent enough for a request, within surveyWait.
func (s *surveyor) recent(ctx context.Context) (*survey, error) {
	if found := s.latest.Load(); found != nil && found.isRecent() {
		return found, found.err
	}
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	return s.ask(ctx, true)
}

func (s *surveyor) ask(ctx context.Context, mayReuse bool) (*survey, error) {
	reply := make(chan *survey, 1)
	for requests := s.requests; ; requests = nil {
		select {
		case requests <- surveyRequest{mayReuse, reply}:
		case found := <-reply:
			return found, found.err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *surveyor) list(ctx context.Context) *survey {
	found := &survey{began: time.Now(), chunks: inventory{}, strays: map[localChunk]bool{}}
	found.err = s.store.Walk(ctx, "", "", func(o objectstore.Listed) error {
		found.objects++
		if o.Room == markerDir {
			found.markers = append(found.markers, marker{o.ID, o.Name})
		}
		if note, ok := parseRaiseNote(o.ID, o.Name); ok && o.Room == raiseDir {
			found.raises = append(found.raises, note)
		}
		f, ok := parseFolder(o.Room, o.ID)
		if !ok {
			return nil
		}
		name, isMedia := strings.CutSuffix(o.Name, mediaSuffix)
		if id, ok := parseChunkID(name); ok && isMedia {
			s.clock.Observe(id.from.time())
			found.strays[localChunk{f.series, id}] = true // its index sorts after it
		} else if c, ok := parseChunk(o.Name); ok {
			s.clock.Observe(c.last.time())
			found.chunks.add(f.series, c)
			delete(found.strays, localChunk{f.series, c.chunkID})
		}
		return nil
	})
	return found
}
