package segmenter

import (
	"errors"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// maxDateSkew is how far in the future another node's dates may be for its generation to continue here.
const maxDateSkew = 5 * time.Second

// ErrHandover is the cause with which to cancel Run when another node has begun to read the room.
var ErrHandover = errors.New("another node continues the generation")

// Handover is the state with which another node continues a generation. Its JSON is a wire format.
type Handover struct {
	Generation    string        `json:"generation"`
	Pieces        int           `json:"pieces"`
	Joined        int           `json:"joined"`
	Fragments     int           `json:"fragments"`
	Discontinuity int           `json:"discontinuity"`
	Position      time.Duration `json:"position"` // the end of the last piece
	Date          time.Time     `json:"date"`     // of Position
	// Present is the time of a frame that arrives at the moment of the handover. A caller that sends
	// the Handover later must add the delay.
	Present  time.Duration `json:"present"`
	Absence  time.Duration `json:"absence"` // for which the room has had no program
	Video    frames.Track  `json:"video"`
	Audio    *frames.Track `json:"audio"`
	AudioEnd time.Duration `json:"audio_end"`
	// RecentAudio has the checksums of the frames before AudioEnd, the newest first, or zeros.
	RecentAudio [8]uint32 `json:"recent_audio"`
}

func (h *Handover) isUsable() bool {
	return h.Pieces > 0 && h.Position > 0 && (h.Present-h.Position).Abs() < 2*maxBurst && time.Until(h.Date) < maxDateSkew &&
		(h.Video.Codec == "" || cmaf.Carries(h.Video.Codec)) && (h.Audio == nil || h.Audio.Rate > 0 && (h.AudioEnd-h.Position).Abs() < maxBurst)
}

// handover returns the state after the last piece, or nil if there is none.
func (s *segmenter) handover(now time.Duration) *Handover {
	last := s.muxer.last
	if last.Number < 0 {
		return nil
	}
	h := &Handover{
		Generation: s.generation, Pieces: last.Number + 1, Joined: last.Joined, Fragments: s.muxer.fragments, Discontinuity: last.Discontinuity,
		Position: s.muxer.position(), Date: last.Date.Add(last.Duration), Present: now + s.timeline.shift, Video: s.video.main.like,
	}
	if s.program.Publication == "" {
		h.Absence = now - s.lastLive
	}
	h.Video.Config = nil
	if s.audio.isChosen && s.audio.queue.written > 0 {
		h.Audio, h.AudioEnd = &s.audio.format.Track, s.audio.queue.written
	}
	if (h.AudioEnd - s.audio.reached).Abs() < time.Millisecond {
		h.RecentAudio = s.audio.recent
	}
	return h
}

// resume continues another node's generation, after a discontinuity.
func (s *segmenter) resume(h *Handover, now time.Duration) {
	s.generation, s.hasBegun = h.Generation, true
	s.timeline.startAt(h.Present, now)
	s.muxer.last = Piece{Number: h.Pieces - 1, Joined: h.Joined, Discontinuity: h.Discontinuity + 1, Position: h.Position, Date: h.Date}
	s.muxer.fragments, s.video.main.end, s.audio.end = h.Fragments, h.Position, h.Position
	if s.program.Publication == "" {
		s.lastLive, s.muxer.offAir = now-h.Absence, h.Position
	}
	if h.Video.Codec != "" {
		s.video.main.like = h.Video
	}
	if h.Audio != nil {
		if format, err := cmaf.NewAudioFormat(*h.Audio); err == nil {
			a := &s.audio
			a.source, a.format, a.isChosen, a.end, a.queue.written = h.Audio, format, true, h.AudioEnd, h.AudioEnd
			a.recent = h.RecentAudio
		}
	}
	for in := range s.all {
		in.isFresh = false // the other node has stored the beginning
	}
}

// leaveLastGroup removes the last pictures, between which B-frames may still be missing, and reports
// whether it has. The next owner reads the same track, and stores them at their times.
func (s *segmenter) leaveLastGroup() bool {
	v := &s.video.main
	n := len(v.frames) - v.Group
	if s.video.current == nil || s.program.Muted || v.endsInFiller || n <= 0 || s.audio.end-v.Previous.At > shortWait {
		return false
	}
	v.frames, v.Times, v.end = v.frames[:n], v.Times[:n], v.Previous.At+shortest
	return true
}
