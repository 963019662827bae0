package rtspout

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// publisherTimeout is how long DESCRIBE waits for a publisher. Clients give up after 10 s.
	publisherTimeout = 8 * time.Second
	// secondTrackTimeout is how long after its start a publication may still get its other track,
	// and announcedVideoTimeout the same for video that it has announced.
	secondTrackTimeout, announcedVideoTimeout = 2 * time.Second, 7 * time.Second
	pollInterval                              = 50 * time.Millisecond
)

// awaitTracks creates the streams once the publication's tracks are known, because RTSP cannot
// add one later. It returns sfu.ErrNotLive if they are not known in time, so that the client returns.
func (v *viewer) awaitTracks() error {
	for deadline := time.Now().Add(publisherTimeout); ; {
		v.streams = newStreams(v.sub.Codecs(), v.queued)
		late := !time.Now().Before(deadline)
		if len(v.streams) > 0 && v.completeStreams(late) {
			return nil
		}
		if late {
			return sfu.ErrNotLive
		}
		select {
		case <-time.After(pollInterval):
		case <-v.session.Done():
			return sfu.ErrNotLive
		}
	}
}

// completeStreams adds the parameter sets, and reports whether nothing more is worth waiting for.
func (v *viewer) completeStreams(late bool) bool {
	program := v.program()
	v.publisher = program.Session
	if program.ExpectsVideo && v.streams[0].kind != "video" {
		return time.Since(program.Since) >= announcedVideoTimeout
	}
	layers := slices.Concat(program.Sources, program.Rungs)
	if len(program.Sources) > 0 && program.Sources[0].BFrames { // the client gets a rung
		layers = slices.Concat(program.Rungs, program.Sources)
	}
	hasSets := describeSets(v.streams[0], layers)
	return hasSets && len(v.streams) == 2 || late || time.Since(program.Since) >= secondTrackTimeout
}

// missesVideo reports whether the publisher has begun its video after the client got its SDP.
func (v *viewer) missesVideo() bool {
	return v.lacks("video") && v.program().Session == v.publisher
}

// lacks reports whether the program has a track of a kind that the client's SDP does not.
func (v *viewer) lacks(kind string) bool {
	return len(v.streams) == 1 && v.streams[0].kind != kind && len(newStreams(v.sub.Codecs(), nil)) == 2
}

// program returns what the viewer plays.
func (v *viewer) program() playout.Program {
	labels := v.session.Info().Labels
	follower, err := v.rooms.Follow(labels.Room)
	if err != nil { // the session ends with the room
		return playout.Program{}
	}
	defer follower.Close()
	return playout.ReadProgram(follower, labels.Publication)
}
