package mix

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// source holds the decoded media of one publication until it is due.
type source struct {
	audio, video decoding        // only the mixer's goroutine uses these
	account      *memory.Account // for the pictures and samples

	mu       sync.Mutex // guards the fields below
	cell     size       // the space that the layout gives the video
	delay    playoutDelay
	pictures pictureQueue
	samples  sampleRing
}

// decoding is a track and the task that decodes it. Both are nil without a track.
type decoding struct {
	track *sfu.Track
	task  *task
}

// set changes the track, which may be nil, and reports whether it has just been removed.
func (d *decoding) set(t *sfu.Track, start func() *task) (removed bool) {
	if t == d.track {
		return false
	}
	d.task.stop()
	*d = (decoding{track: t})
	if t != nil {
		d.task = start()
	}
	return t == nil
}

func (d *decoding) condition(muted bool) Condition {
	switch {
	case d.task != nil:
		return d.task.condition()
	case muted:
		return Condition{State: Muted}
	}
	return Condition{State: Off}
}

func (s *source) setAudio(t *sfu.Track, start func() *task) {
	if s.audio.set(t, start) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.samples, s.delay.tracks[audioKind] = sampleRing{}, lateness{}
	}
}

// setVideo keeps the last picture while one track replaces another.
func (s *source) setVideo(t *sfu.Track, start func() *task) {
	if s.video.set(t, start) {
		s.clearVideo()
	}
}

func (s *source) clearVideo() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pictures, s.delay.tracks[videoKind] = pictureQueue{}, lateness{}
	s.account.Set(ringSamples * sampleSize)
}

// dropStillPicture forgets the picture that is shown, unless another is about to replace it.
func (s *source) dropStillPicture() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pictures.waiting) == 0 {
		s.pictures.shown = nil
	}
}

// deservesTile reports whether the source has a picture or may soon have one. A source whose
// decoder is being restarted keeps its place, and one that is refused takes none.
func (s *source) deservesTile() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.video.condition(false).State != Unavailable || s.pictures.shown != nil
}

func (s *source) setCell(cell size) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cell = cell
}

func (s *source) cellSize() size {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cell
}

// putPicture queues a picture. It returns one of the same size for the decoder to fill next.
func (s *source) putPicture(p *picture, now time.Duration) *picture {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.due = s.delay.schedule(videoKind, p.captured, now)
	s.pictures.put(p)
	s.pictures.advance(now - frameInterval) // in case no encoder is taking pictures
	s.pictures.shrink(s.account.Allowance())
	next := s.pictures.blank(p.size)
	s.account.SetRounded(s.pictures.bytes() + len(next.data) + ringSamples*sampleSize)
	return next
}

// draw draws the picture that is due at a time into a cell of the canvas.
func (s *source) draw(canvas *picture, cell rect, at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pictures.advance(at)
	if s.pictures.shown != nil {
		canvas.draw(s.pictures.shown, cell)
	}
}

// putSamples stores audio in the format of sampleRing.write.
func (s *source) putSamples(pcm []byte, captured, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples.write(pcm, rtptime.Ticks(s.delay.schedule(audioKind, captured, now), sampleRate))
}

// addSamples adds the audio from a position on the clock, in samples, to sum.
func (s *source) addSamples(sum []int32, position int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples.addTo(sum, position)
}
