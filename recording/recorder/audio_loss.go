package recorder

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

// maxReports limits the reports of each type that wait for the recorder's goroutine.
const maxReports = 256

var errLateAudio = errors.New("the last audio is missing, because the node did not convert it in time")

// audioLoss holds the arguments of MarkAudioLoss.
type audioLoss struct {
	publication, session string
	intact               *sfu.Track
}

// MarkAudioLoss reports that audio of a session is being dropped before it reaches a track, which
// would otherwise look like a pause. intact is a track that still has that audio, or nil. The caller
// repeats the call while the loss lasts. It does not block.
func (r *Recorder) MarkAudioLoss(publication, session string, intact *sfu.Track) {
	if r.cfg.Publication != "" && r.cfg.Publication != publication {
		return
	}
	select {
	case r.audioLosses <- audioLoss{publication, session, intact}:
	default:
	}
}

// addAudioLoss adds a hole to each file that lacks the audio, and keeps the cause for the result.
func (r *Recorder) addAudioLoss(l audioLoss, now time.Time) {
	if r.isMuted(l.publication, spool.Audio) {
		return
	}
	lost := l.intact == nil // a session that sends nothing else is not live, and has no file
	for head, p := range r.publishers {
		if head.Session == l.session && (p.audio == nil || p.audio.track != l.intact) {
			p.addAudioHole(now)
			lost = true
		}
	}
	if lost && r.audioErr == nil {
		r.audioErr = fmt.Errorf("%s sent audio that the node could not use (audio-codec)", l.publication)
	}
}

// addAudioHole records a loss after the audio that has arrived so far.
func (p *publisher) addAudioHole(now time.Time) {
	hole := spool.Hole{Reason: spool.Loss, Wall: p.r.wall(now)}
	if p.audio != nil {
		p.audio.pull(now)
		p.audio.addHole(hole, now)
		return
	}
	if p.lostStream == 0 {
		p.r.streams++
		p.lostStream = p.r.streams
	}
	run := spool.Run{ID: p.lostStream, Kind: spool.Audio, Holes: []spool.Hole{hole}}
	p.r.disk.put(job{writer: p.writer, runs: []spool.Run{run}})
}
