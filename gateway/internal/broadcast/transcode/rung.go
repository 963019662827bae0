package transcode

import (
	"fmt"
	"sync"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// maxOverlap is how far, in RTP ticks, a new job's frames may lie before those of the
// previous job. A larger step back comes from the source.
const maxOverlap = 1000 * ticksPerMilli

// generation identifies a job of a pipeline. Later jobs have higher numbers; 0 is none.
type generation uint64

// producer is the state of the job that offers a frame; see job and progress.
type producer struct {
	number           generation
	caughtUp, urgent bool
}

// rung is a derived track. One job at a time feeds it, and a later job takes it over at a
// keyframe. It joins the publication with its first frame.
type rung struct {
	codec, rid string
	parent     *sfu.Track
	account    *memory.Account // for out

	mu        sync.Mutex      // guards the fields below; taken before the SFU's locks
	out       *frameio.Source // nil before the first frame
	last      uint32          // timestamp of the last frame
	owner     generation
	successor generation // has caught up, and waits for a keyframe
	closed    bool
}

// write publishes a job's frame if it is that job's turn.
func (r *rung) write(by producer, s stamp, p frameio.Packet) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	from := by.number
	overlaps := r.out != nil && r.last-s.timestamp < maxOverlap
	switch {
	case r.closed, from < r.owner:
		return nil
	case from < r.successor && p.Key && (s.key || from != r.owner):
		// The successor has the source's keyframes too, but may deliver them later.
		r.release(from)
		return nil
	case from == r.owner:
	case !p.Key, r.owner != 0 && !by.urgent && (overlaps || !by.caughtUp):
		if by.caughtUp {
			r.successor = max(r.successor, from)
		}
		return nil
	}
	if r.out == nil {
		if err := r.derive(); err != nil {
			return err
		}
	}
	if overlaps {
		s.timestamp = r.last + 1
	}
	r.owner, r.last = from, s.timestamp
	r.out.SetRotation(s.rotation)
	return r.out.WriteFrame(s.timestamp, p.Data)
}

func (r *rung) derive() error {
	codec := webrtc.RTPCodecCapability{MimeType: "video/" + r.codec, ClockRate: 1000 * ticksPerMilli}
	if r.codec == frames.H264 {
		codec.SDPFmtpLine = "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"
	}
	out := frameio.NewSource(codec, r.account, nil) // the SFU passes keyframe requests on
	cfg := out.TrackConfig()
	cfg.RID, cfg.Derived = r.rid, true
	track, err := r.parent.Derive(cfg, out)
	if err != nil {
		out.Close()
		return fmt.Errorf("add the layer %s: %w", r.rid, err)
	}
	out.Bypass(track)
	r.out = out
	return nil
}

// release lets other jobs take the rung. r.mu must be held.
func (r *rung) release(g generation) {
	if r.owner == g {
		r.owner = 0
	}
	if r.successor == g {
		r.successor = 0
	}
}

// leave records that a job has ended.
func (r *rung) leave(g generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.release(g)
}

// isFedBy reports whether a job's frames are being published.
func (r *rung) isFedBy(g generation) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.owner == g && !r.closed
}

// close removes the rung from the publication.
func (r *rung) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.out != nil {
		r.out.Close()
	}
	r.account.Close()
}
