package ingest

import (
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Fault says why viewers do not get a track that needs conversion. It is "" if they do.
type Fault string

// The faults of a track.
const (
	NoFFmpeg     Fault = "no-ffmpeg"     // ffmpeg would convert the track
	NotConverted Fault = "not-converted" // the format is unsupported, or the conversion is off or fails
)

// Faults describes the tracks of a publication.
type Faults struct {
	Audio Fault `json:"audio,omitempty"`
	Video Fault `json:"video,omitempty"` // it has B-frames
}

// find returns the session of a publication that has a public ID, or nil.
func (n *names) find(key nameKey, id string) *publisher {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.sessions[key] {
		if session.PublicID(p.id) == id {
			return p
		}
	}
	return nil
}

// Faults returns the faults of a publication whose session has the public ID. Publishers on
// other nodes, and those that use WHIP, have none.
func (s *Service) Faults(room, publication, id string) (faults Faults) {
	p := s.names.find(nameKey{room, publication}, id)
	if p == nil {
		return faults
	}
	switch {
	case p.media.needsFFmpeg.Load():
		faults.Audio = NoFFmpeg
	case p.media.losesAudio():
		faults.Audio = NotConverted
	}
	if p.session.Info().Cause == diagnosis.CauseBFrames {
		faults.Video = NotConverted
		if _, err := s.cfg.FFmpeg.Path(); err != nil {
			faults.Video = NoFFmpeg
		}
	}
	return faults
}
